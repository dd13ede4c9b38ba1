services:
  wordpress:
    image: wordpress:6
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD_FILE: /run/secrets/db-password
    secrets: [db-password]
    volumes: ["site:/var/www/html"]
    depends_on: [db]
    x-argosy:
      Route: ${DOMAIN:-blog.internal}:80
      Health: http 80 /wp-includes/version.php

  db:
    image: mariadb:10
    environment:
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD_FILE: /run/secrets/db-password
      MARIADB_ROOT_PASSWORD_FILE: /run/secrets/db-root-password
    secrets: [db-password, db-root-password]
    volumes: ["data:/var/lib/mysql"]
    x-argosy:
      Health: tcp 3306

volumes:
  data:
  site:
    # Further replicas get the same uploads and plugins, and so run on the same host.
    x-argosy:
      Sharing: shared

secrets:
  db-password:
    external: true
  db-root-password:
    external: true
