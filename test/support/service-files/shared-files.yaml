# refused: html nfs
services:
  app:
    image: localhost/files:fpm
    volumes: [html:/var/www/html]
  web:
    image: localhost/nginx:1
    links: [app]
    volumes: [html:/var/www/html:ro]
volumes:
  html:
    driver: local
    driver_opts:
      type: nfs
