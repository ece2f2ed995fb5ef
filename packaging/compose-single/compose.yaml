# One gopush node with its embedded store, alongside your app. docs/operate/containers.md explains how to
# build the image and create the secrets, and how to back up, restore and upgrade the node.

services:
  # Replace this service with your own, and keep its three environment variables.
  app:
    build: .
    environment:
      GOPUSH_URL: http://gopush:6970
      GOPUSH_API_KEY: ${GOPUSH_API_KEY}
      GOPUSH_JWT_HMAC_SECRET: ${GOPUSH_JWT_HMAC_SECRET}
    restart: unless-stopped

  gopush:
    image: gopush
    pull_policy: never # The image is your own build.
    environment:
      GOPUSH_CONFIG: /gopush.toml
      # Create both secrets in .env. Write no hint after ":?", because Coolify would use it as the value.
      GOPUSH_API_KEYS: backend:${GOPUSH_API_KEY:?}
      GOPUSH_JWT_HMAC_SECRET: ${GOPUSH_JWT_HMAC_SECRET:?}
      GOPUSH_API_KEY: ${GOPUSH_API_KEY} # for the commands that you run in the container
    volumes:
      - ./gopush.toml:/gopush.toml:ro,z
      - gopush-data:/data
    # Only this machine can reach these ports. Your HTTPS proxy forwards clients to port 6969.
    ports:
      - 127.0.0.1:6969:6969
      - 127.0.0.1:6970:6970
    # Without a limit, the node plans to use half of the machine's memory.
    mem_limit: 512m
    read_only: true
    cap_drop: [ALL]
    logging: {driver: local} # Unlike the default driver, this one deletes old lines.
    stop_grace_period: 60s
    restart: unless-stopped

volumes:
  gopush-data:
