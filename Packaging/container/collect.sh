#!/bin/sh
# Installs the package and copies what the program needs at run time into a folder: collect.sh PACKAGE FOLDER
set -eu

export DEBIAN_FRONTEND=noninteractive
# An image may have everything already, and may not reach a mirror.
if apt-get update --error-on=any; then
    apt-get dist-upgrade --yes --no-install-recommends
else
    echo "warning: the package lists cannot be updated, so the image may lack security updates" >&2
fi
apt-get install --yes --no-install-recommends "$1" ca-certificates

image=$2
mkdir -p "$image/etc/ssl/certs" "$image/etc/apus" "$image/tmp" /srv/empty
chmod 1777 "$image/tmp"
# The program, its libraries and the loader, each where the loader looks for it.
for file in /usr/bin/apus $(ldd /usr/bin/apus | grep --only-matching '/[^ ]*'); do
    mkdir -p "$image${file%/*}"
    cp --dereference --preserve=mode,timestamps "$file" "$image$file"
done
cp /etc/ssl/certs/ca-certificates.crt "$image/etc/ssl/certs/"
# Which packages all that is from, where scanners for known weaknesses look for it, and their licences.
mkdir -p "$image/var/lib/dpkg/status.d"
for file in /usr/bin/apus $(ldd /usr/bin/apus | grep --only-matching '/[^ ]*') /usr/sbin/update-ca-certificates; do
    package=$(dpkg-query --search "*/${file##*/}" | sed -n '1s/[:,].*//p')
    dpkg-query --status "$package" >"$image/var/lib/dpkg/status.d/$package"
    mkdir -p "$image/usr/share/doc/$package"
    cp --dereference "/usr/share/doc/$package/copyright" "$image/usr/share/doc/$package/"
done
# Scanners ignore the packages of a distribution that they cannot identify.
cp --dereference /etc/os-release /etc/debian_version "$image/etc/"
printf 'hosts: files dns\n' >"$image/etc/nsswitch.conf"
printf 'root:x:0:0::/:\napus:x:65532:65532:Apus:/var/lib/apus:\n' >"$image/etc/passwd"
printf 'root:x:0:\napus:x:65532:\n' >"$image/etc/group"
