# A store in a container: docker compose -f contrib/compose.yaml up -d
# docs/reference/packages.md explains the image.
# The password of the user admin comes from the environment, or from a file .env beside this one.
services:
  ostor:
    image: ostor
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    ports:
      - "127.0.0.1:9000:9000" # S3
      - "127.0.0.1:9001:9001" # the console
    environment:
      OSTOR_ROOT_USER: admin
      OSTOR_ROOT_PASSWORD: ${OSTOR_ROOT_PASSWORD:?choose one with 8 or more characters}
      OSTOR_DEFAULT_BUCKETS: backup
      # With these two variables, ostor makes a backup each minute, and repairs damage from the
      # backups.
      # OSTOR_BACKUP_DIR: /backup
      # OSTOR_BACKUP_EVERY: 1m
    volumes:
      - ostor-data:/data
      - ostor-backup:/backup # For real use, name a directory on another disk instead.
    healthcheck:
      test: [CMD, ostor, health]

volumes:
  ostor-data:
  ostor-backup:
