/** A prefix for a shell command whose first write to standard output must fail with ECONNRESET: the reader closed with data unread. */
export const withResetOutput = `perl -MIO::Socket::INET -MIO::Select -e '
  $server = IO::Socket::INET->new(Listen => 1, LocalAddr => "127.0.0.1");
  $writer = IO::Socket::INET->new("127.0.0.1:" . $server->sockport);
  $reader = $server->accept;
  syswrite $writer, "unread";
  IO::Select->new($reader)->can_read;
  close $reader;
  IO::Select->new($writer)->can_read;
  open STDOUT, ">&", $writer;
  exec @ARGV'`;
