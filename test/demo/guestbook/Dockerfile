# The demo fills root/ with this machine's busybox, so that no registry is needed.
FROM scratch
COPY root /
COPY index.cgi /www/cgi-bin/
CMD ["sh", "-c", "httpd -p 80 -h /www; trap exit TERM; sleep infinity & wait"]
