# refused: use_api_socket
services:
  proxy:
    use_api_socket: true
    image: localhost/proxy:3
    container_name: proxy
    ports:
      - "80:80"
      - "127.0.0.1:8080:8080"
    labels:
      - proxy.enable=true
    networks: [front]
networks:
  front:
    external: true
