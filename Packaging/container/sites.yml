# Three sites with certificates, configured entirely by container labels. docs/labels.md lists all labels.
#
#   echo DOMAIN=example.com >.env
#   docker compose --file sites.yml up --detach
#   docker compose --file sites.yml up --detach --scale shop=5
#
# Mount each configuration as a directory: a container keeps the old version of a single mounted file that an editor replaces.

x-apus: &apus
  image: apus:latest
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  tmpfs: ["/run/apus:uid=65532,gid=65532,mode=0755"]
  restart: unless-stopped

services:
  apus:
    <<: *apus
    ports: ["80:8080", "443:8443"]
    volumes: ["./sites:/etc/apus:ro", "state:/var/lib/apus"]
    networks: [default, engine]
    # Longer than drain.notice and drain.deadline together.
    stop_grace_period: 55s

  # A filtering proxy between the node and the Docker socket, which is owned by root.
  engine:
    <<: *apus
    user: "0:0"
    # Without capabilities, even root can write only to directories that it owns.
    tmpfs: ["/run/apus:mode=0755"]
    volumes: ["./engine:/etc/apus:ro", "/var/run/docker.sock:/run/docker.sock"]
    networks: [engine]

  shop:
    image: nginx:stable
    scale: 2
    labels:
      apus.route.match.host: "shop.${DOMAIN:-localhost}"
      apus.pool.health_check.path: /

  blog:
    image: nginx:stable
    labels:
      apus.route.match.host: "blog.${DOMAIN:-localhost}, www.${DOMAIN:-localhost}"
      apus.route.compression: "true"

  # This service keeps its Traefik labels.
  wiki:
    image: nginx:stable
    labels:
      traefik.enable: "true"
      traefik.http.routers.wiki.rule: "Host(`wiki.${DOMAIN:-localhost}`)"
      traefik.http.routers.wiki.tls.certresolver: letsencrypt
      traefik.http.services.wiki.loadbalancer.server.port: 80

networks:
  engine: {internal: true}

volumes:
  state:
