# The addition for provider layer2. Copy it to compose.override.yaml, which Compose reads by itself. It needs Compose 2.24.4.
#
# Docker gives added capabilities only to root. This root has no others, so it can use only files that belong to root.
services:
  buoy:
    user: "0:0"
    cap_add: [NET_ADMIN, NET_RAW]
    tmpfs: !override ["/run/buoy:mode=0750"]
    volumes:
      - data:/var/lib/buoy:nocopy   # so that the volume belongs to root, not to the image's user
