# Carries IP packets between TUN devices after a fixed delay: relay.pl DELAY_MS DEVICE...
# The nth device has the address that ends in n. The relay ends when its standard input closes.
# Many kernels lack netem, and Node.js has neither ioctl nor timers finer than a millisecond.
use strict;
use warnings;
use Fcntl;
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);
use constant { TUNSETIFF => 0x400454ca, IFF_TUN_NO_PI => 0x1001 };

my ($delay_ms, @names) = @ARGV;
my @devices = map {
  sysopen(my $device, "/dev/net/tun", O_RDWR | O_NONBLOCK) or die "cannot open /dev/net/tun: $!\n";
  ioctl($device, TUNSETIFF, my $request = pack("a16 S x22", $_, IFF_TUN_NO_PI)) or die "cannot create $_: $!\n";
  $device;
} @names;
my $watched = "";
vec($watched, fileno($_), 1) = 1 for \*STDIN, @devices;
syswrite(STDOUT, "ready\n");

# Packets as [due, device, bytes]. The delay is constant, so the first one is due first.
my @queue;
while (1) {
  my $wait = @queue ? $queue[0][0] - clock_gettime(CLOCK_MONOTONIC) : undef;
  next if select(my $readable = $watched, undef, undef, defined $wait && $wait < 0 ? 0 : $wait) < 0;
  exit if vec($readable, fileno(STDIN), 1);
  for my $device (grep { vec($readable, fileno($_), 1) } @devices) {
    sysread($device, my $packet, 2048) or next;
    my ($version, $to) = unpack("C x18 C", $packet);
    next unless $version >> 4 == 4 && $to >= 1 && $to <= @devices;
    push @queue, [clock_gettime(CLOCK_MONOTONIC) + $delay_ms / 1000, $devices[$to - 1], $packet];
  }
  while (@queue && $queue[0][0] <= clock_gettime(CLOCK_MONOTONIC)) {
    my (undef, $device, $packet) = @{ shift @queue };
    syswrite($device, $packet);
  }
}
