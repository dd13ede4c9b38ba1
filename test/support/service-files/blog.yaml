# deploys: db blog
version: "3.9"
services:
  db:
    image: localhost/mariadb:11
    command: --max-connections=200 --character-set-server=utf8mb4
    restart: always
    volumes:
      - db_data:/var/lib/mysql
    environment:
      - MARIADB_DATABASE=blog
      - MARIADB_PASSWORD_FILE=/run/secrets/db_password
    secrets: [db_password]
    expose: [3306]
  blog:
    image: localhost/blog:6
    restart: unless-stopped
    ports:
      - 8081:8081
    depends_on: [db]
    secrets:
      - source: db_password
        target: /run/secrets/password
volumes:
  db_data:
secrets:
  db_password:
    external: true
    name: db-password
