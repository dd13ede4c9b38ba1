#!/bin/sh
# A guest book for busybox httpd. A POST of text=... adds an entry. A browser gets a page, and any other client one entry per line.
entries=/data/entries
touch $entries

if [ "$REQUEST_METHOD" = POST ]; then
  form=$(head -c "${CONTENT_LENGTH:-0}" | head -c 1000)
  text=$(httpd -d "${form#text=}" | tr -d '\000-\037')
  echo "$(date -u +%T) $text" >>$entries
fi

case $HTTP_ACCEPT in
*text/html*) ;;
*)
  printf 'Content-Type: text/plain; charset=utf-8\r\nCache-Control: no-store\r\n\r\n'
  exec cat $entries
  ;;
esac

if [ "$REQUEST_METHOD" = POST ]; then
  printf 'Status: 303 See Other\r\nLocation: /\r\n\r\n'
  exit
fi

printf 'Content-Type: text/html; charset=utf-8\r\nCache-Control: no-store\r\n\r\n'
cat <<END
<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<title>Guest book</title>
<body style="font: 1.1rem/1.5 system-ui; max-width: 36rem; margin: 3rem auto; padding: 0 1rem">
<h1>Guest book</h1>
<p>The entries are in a volume on one host. Sign, run <code>npm run demo -- off</code> to cut that host's power, and reload.
<form method="post"><input name="text" aria-label="Your entry" maxlength="80" required autofocus> <button>Sign</button></form>
<ol>
$(sed 's/&/\&amp;/g; s/</\&lt;/g; s/^/<li>/' $entries)
</ol>
END
