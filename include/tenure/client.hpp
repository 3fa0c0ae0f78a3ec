/* A lock of client.h for C++17, which is released at the end of its scope. This header needs only
 * the library tenure::client. A program may include tenure.hpp, too. */
#ifndef TENURE_CLIENT_HPP
#define TENURE_CLIENT_HPP

#if __cplusplus < 201703L
#error "client.hpp needs C++17: compile with -std=c++17"
#else

#include <memory>
#include <vector>

#include <tenure/client.h>
#include <tenure/error.hpp>

namespace tenure
{

/* Owns a distributed lock. Unlike a mutex, the lock can be lost, so call held() before each step.
 * A guard can be moved, but not copied. After a move or release() it holds nothing. Several threads
 * may call its const methods at once. */
class LockGuard
{
  public:
    /* As tn_client_lock(), with options such as {"durable", "ttl=30s"}. With a timeout of 0 or
     * less, the lock is taken only if it is free. The guard may outlive the client. */
    static Result<LockGuard> acquire(tn_client *client, const std::string &name,
                                     Timeout timeout = Timeout::max(),
                                     const std::vector<std::string> &options = {})
    {
        bool has_zero_byte = name.find('\0') != std::string::npos;
        std::vector<const char *> list;
        for (const std::string &option : options) {
            has_zero_byte = has_zero_byte || option.find('\0') != std::string::npos;
            list.push_back(option.c_str());
        }
        list.push_back(nullptr);
        if (has_zero_byte) {
            return Error(TN_ERROR_INVALID, "the name or an option has a zero byte: leave it out");
        }
        tn_time timeout_ns = timeout.count() > 0 ? detail::nanoseconds(timeout) : 0;
        tn_lock *lock = nullptr;
        if (Error error = detail::call_with_why(tn_client_lock, client, name.c_str(), list.data(),
                                                timeout_ns, &lock)) {
            return error;
        }
        return LockGuard(lock);
    }
    /* May the work go on? See tn_lock_held(). */
    [[nodiscard]] bool held() const noexcept
    {
        return lock_ && tn_lock_held(get(), nullptr, nullptr);
    }
    /* The fencing token. It stays after the end of the lock. */
    uint64_t token() const noexcept
    {
        return token_;
    }
    /* The time until the work must have stopped, unless the lock is renewed. 0: it is over. */
    std::chrono::nanoseconds remaining() const noexcept
    {
        tn_time deadline = 0;
        if (lock_) {
            tn_lock_held(get(), nullptr, &deadline);
        }
        tn_time now = tn_client_now();
        return std::chrono::nanoseconds(deadline > now ? deadline - now : 0);
    }
    /* As tn_lock_fd(); -1 after a move or release(). */
    int fd() const noexcept
    {
        return lock_ ? tn_lock_fd(get()) : -1;
    }
    /* As tn_lock_close(). The destructor does the same, but cannot report a lost lock. */
    Error release()
    {
        return detail::call_with_why(tn_lock_close, lock_.release());
    }
    tn_lock *get() const noexcept
    {
        return lock_.get();
    }

  private:
    struct Close {
        void operator()(tn_lock *lock) const noexcept
        {
            tn_lock_close(lock, nullptr, 0);
        }
    };

    explicit LockGuard(tn_lock *lock) : lock_(lock)
    {
        tn_lock_held(lock, &token_, nullptr);
    }

    std::unique_ptr<tn_lock, Close> lock_;
    uint64_t token_ = 0;
};

} // namespace tenure

#endif
#endif
