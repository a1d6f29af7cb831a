# A hub node, a site and a gateway. Each belongs on a machine of its own, so name the one that you want:
#
#     docker compose up --detach hub
#
# docs/guide/containers.md has the steps before the first start.
name: holdfast

x-daemon: &daemon
  # The images come from `docker load`.
  pull_policy: never
  restart: always
  # Without a stop signal, Docker takes any `kill --signal` for a stop, and restarts the container no more.
  stop_signal: SIGTERM
  stop_grace_period: 30s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: { nofile: 65536, core: 0 }

services:
  hub:
    <<: *daemon
    profiles: [hub]
    image: localhost/holdfast-hub:${HOLDFAST_VERSION:-0.6.0}
    # Behind published ports, all clients with IPv6 would have one address, and lock each other out.
    network_mode: host
    volumes: ["hub-config:/etc/holdfast", "hub-data:/var/lib/holdfast"]

  site:
    <<: *daemon
    profiles: [site]
    image: localhost/holdfast-site:${HOLDFAST_VERSION:-0.6.0}
    # Finding cameras needs multicast in their network.
    network_mode: host
    volumes: ["site-config:/etc/holdfast", "site-data:/var/lib/holdfast"]

  gateway:
    <<: *daemon
    profiles: [gateway]
    image: localhost/holdfast-gateway:${HOLDFAST_VERSION:-0.6.0}
    # It checks the cameras' MAC addresses, so it must be in their network.
    network_mode: host
    volumes: ["gateway-config:/etc/holdfast", "gateway-data:/var/lib/holdfast-gateway"]

volumes:
  hub-config:
  hub-data:
  site-config:
  site-data:
  gateway-config:
  gateway-data:
