# Three Apus nodes behind a layer 4 load balancer, and an example backend service. Replace `app` with your service.
#
#   docker run --rm apus keygen | sudo install -o 65532 -m 400 /dev/stdin node/cluster.key
#   docker compose up --detach
#   docker compose up --detach --scale apus=5
#   docker compose exec apus apus members
#
# The nodes need no root, write nothing but their state, and may be replaced one by one.
# Mount each configuration as a directory: a container keeps the old version of a single mounted file that an editor replaces.

x-apus: &apus
  image: apus:latest
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  tmpfs: ["/run/apus:uid=65532,gid=65532,mode=0755"]
  restart: unless-stopped
  # Longer than drain.notice and drain.deadline together.
  stop_grace_period: 55s

services:
  front:
    <<: *apus
    ports: ["80:8080"]
    volumes: ["./front:/etc/apus:ro", "front-state:/var/lib/apus"]

  apus:
    <<: *apus
    scale: 3
    # Each node writes only the files of its own name, and a new container adopts those of earlier ones.
    volumes: ["./node:/etc/apus:ro", "state:/var/lib/apus"]

  app:
    image: nginx:stable
    scale: 2

volumes:
  front-state:
  state:
