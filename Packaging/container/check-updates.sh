#!/bin/sh
# Fails unless this Debian system has all updates, including security updates.
set -eu
export LC_ALL=C

apt-get update --error-on=any
if ! apt-cache policy | grep --quiet 'l=Debian-Security'; then
    echo "error: apt has no source for security updates" >&2
    exit 1
fi
# Unlike a simulated upgrade, this list includes the packages that apt holds back.
upgradable=$(apt list --upgradable --option APT::Cmd::Disable-Script-Warning=1)
pending=$(echo "$upgradable" | sed -n 's|/.*||p' | xargs)
if [ -n "$pending" ]; then
    echo "error: updates are pending for $pending" >&2
    exit 1
fi
