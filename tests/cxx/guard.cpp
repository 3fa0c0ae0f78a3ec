/* client.hpp at the cluster of TENURE_ENDPOINTS: see tests/cluster/client/client_guide.test.py. */
#include <tenure/client.hpp>

#undef NDEBUG
#include <cassert>
#include <iostream>
#include <poll.h>
#include <type_traits>

using namespace std::chrono_literals;
using tenure::LockGuard;

static_assert(!std::is_copy_constructible_v<LockGuard>);
static_assert(std::is_nothrow_move_constructible_v<LockGuard>);

static int try_once(tn_client *client, const std::string &name)
{
    return LockGuard::acquire(client, name, 0s).error().code();
}

static void an_exception_releases_the_lock(tn_client *client)
{
    try {
        LockGuard guard = *LockGuard::acquire(client, "/app/a");
        assert(guard.held() && guard.token() > 0 && guard.remaining() > 0s);
        assert(try_once(client, "/app/a") == TN_ERROR_HELD);
        *LockGuard::acquire(client, "/app/a", -1s);
        assert(false);
    } catch (const std::runtime_error &) {
        assert(try_once(client, "/app/a") == TN_OK);
    }
}

static void a_move_passes_the_lock_on(tn_client *client)
{
    LockGuard guard = *LockGuard::acquire(client, "/app/a");
    guard = *LockGuard::acquire(client, "/app/b");
    assert(try_once(client, "/app/a") == TN_OK && try_once(client, "/app/b") == TN_ERROR_HELD);
    for (int i = 0; i < 2; i++) {
        tenure::Error error = guard.release();
        assert(!error && !guard.held() && guard.remaining() == 0s && guard.fd() == -1);
    }
    assert(guard.token() > 0 && try_once(client, "/app/b") == TN_OK);
}

static void options_are_used_and_checked(tn_client *client)
{
    auto first = LockGuard::acquire(client, "/app/c", 30s, {"shared", "ttl=30s"});
    auto second = LockGuard::acquire(client, "/app/c", 30s, {"shared"});
    assert(first->held() && second->held() && first->remaining() > 15s);
    auto wrong = LockGuard::acquire(client, "/app/d", 0s, {"colour=red"});
    assert(!wrong && std::string(wrong.error().message()).find("colour") != std::string::npos);
    assert(try_once(client, std::string("/app/a\0b", 8)) == TN_ERROR_INVALID);
}

/* The script ends the lock when it has read the line. */
static void a_loss_is_reported(LockGuard guard)
{
    std::cout << "holds" << std::endl;
    pollfd input = {guard.fd(), POLLIN, 0};
    int count = poll(&input, 1, 30000);
    assert(count == 1 && !guard.held());
    tenure::Error error = guard.release();
    assert(error.code() == TN_ERROR_NOT_OWNER);
}

int main()
try {
    tn_client *client = nullptr;
    int error = tn_client_open(nullptr, nullptr, nullptr, &client, nullptr, 0);
    assert(error == TN_OK);
    an_exception_releases_the_lock(client);
    a_move_passes_the_lock_on(client);
    options_are_used_and_checked(client);
    LockGuard guard = *LockGuard::acquire(client, "/locks/app/forced");
    tn_client_close(client);
    a_loss_is_reported(std::move(guard));
    return 0;
} catch (const std::exception &error) {
    std::cerr << error.what() << '\n';
    return 1;
}
