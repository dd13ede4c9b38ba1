FROM docker.io/library/busybox:1.35
COPY index.html /www/
CMD ["httpd", "-f", "-v", "-p", "8080", "-h", "/www"]
