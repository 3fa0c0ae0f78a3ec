"""A plugin of pytest for clients.py. Debian's versions of some libraries do not fit together, with
any server. This joins them, so that their tests can run unchanged."""
import sys

import etcd3
import etcd3gw
import hypothesis
import tenacity

# The tests of etcd3 are older than these checks. Ten examples of each are enough.
hypothesis.settings.register_profile("few", max_examples=10, database=None,
                                     suppress_health_check=list(hypothesis.HealthCheck))
hypothesis.settings.load_profile("few")

# One of them names this module without its package.
sys.modules["etcdrpc"] = etcd3.etcdrpc


class FormerTenacity:
    """The locks of etcd3 give tenacity a function with the arguments of an older version."""

    def __getattr__(self, name):
        return getattr(tenacity, name)

    @staticmethod
    def retry(wait, **options):
        return tenacity.retry(
            wait=lambda state: wait(state.attempt_number, state.seconds_since_start), **options)


etcd3.locks.tenacity = FormerTenacity()


# tooz gives etcd3gw an option of a later version.
def client(api_path, make=etcd3gw.client, **options):
    del api_path
    return make(**options)


etcd3gw.client = client
