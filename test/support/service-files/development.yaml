# refused: post_start
services:
  frontend:
    post_start: [{ command: npm install }]
    build:
      context: .
      target: development
    volumes:
      - ./src:/app/src
      - /app/node_modules
    stdin_open: true
    tty: true
