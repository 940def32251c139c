# An image with Apus, its shared libraries and the public CA certificates. It has no shell or package manager. Build it with build.sh.
#
# BASE is the Debian image in which the package is installed. Only the files listed above are copied from it.
ARG BASE=debian:bookworm-slim

FROM ${BASE} AS package
COPY apus.deb collect.sh /srv/
RUN sh /srv/collect.sh /srv/apus.deb /image

FROM scratch
COPY --from=package /image /
COPY --from=package --chown=65532:65532 /srv/empty /var/lib/apus
COPY --from=package --chown=65532:65532 /srv/empty /run/apus
# Keeps the state writable on a read-only file system.
VOLUME /var/lib/apus
USER 65532:65532
# The ports for clients, health probes from a layer 4 load balancer, and cluster traffic (TCP and UDP).
EXPOSE 8080 9902 7946 7946/udp
# The health check queries /run/apus/admin.sock, so the configuration must use that admin address.
# Unlike `apus status`, its command waits for no other member.
HEALTHCHECK --interval=10s --timeout=3s --start-period=20s CMD ["/usr/bin/apus", "members", "--json"]
ENTRYPOINT ["/usr/bin/apus"]
CMD ["run"]
