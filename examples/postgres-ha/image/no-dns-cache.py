# Appended to Patroni's etcd3.py. Patroni caches the addresses of other members for ten minutes. A member gets a new address
# when it is updated or drained, and would then seem to be down in elections and switchovers.
from .etcd import DnsCachingResolver

DnsCachingResolver.resolve = staticmethod(DnsCachingResolver._do_resolve)
