# refused: ./src /app/node_modules stdin_open tty
services:
  frontend:
    build:
      context: .
      target: development
    volumes:
      - ./src:/app/src
      - /app/node_modules
    stdin_open: true
    tty: true
