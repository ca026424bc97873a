# Three nodes on one host, which form a secured cluster. docs/how-to/run-in-containers.md says how to load the image and to make cluster.secret.
x-node: &node
  image: localhost/kvd:${KVD_VERSION:-0.8.0}
  environment:
    # Names, because a container may get another address at each start.
    KVD_CLUSTER__MEMBERS: kvd1, kvd2, kvd3
    KVD_CLUSTER__SECRET_FILE: /run/secrets/cluster.secret
  secrets: [cluster.secret]
  restart: unless-stopped
  # SIGTERM hands the primaries over and flushes first.
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  ulimits:
    # A core dump would hold the key of the cluster.
    core: 0
    nofile: 65536

services:
  kvd1:
    <<: *node
    hostname: kvd1
    volumes: ["kvd1:/var/lib/kvd"]
  kvd2:
    <<: *node
    hostname: kvd2
    volumes: ["kvd2:/var/lib/kvd"]
  kvd3:
    <<: *node
    hostname: kvd3
    volumes: ["kvd3:/var/lib/kvd"]

volumes:
  kvd1:
  kvd2:
  kvd3:

secrets:
  # Compose mounts the file with its owner and mode. It must belong to the image's user, 65532, and kvd refuses it if all users may read it.
  cluster.secret:
    file: ./cluster.secret
