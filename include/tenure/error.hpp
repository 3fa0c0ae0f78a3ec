/* Errors and time limits for C++17. Include tenure.hpp or client.hpp, which both use them. */
#ifndef TENURE_ERROR_HPP
#define TENURE_ERROR_HPP

#include <algorithm>
#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

#include <tenure/error.h>
#include <tenure/types.h>

namespace tenure
{

/* The longest wait of a call. Every std::chrono duration converts to it without overflow. From
 * nanoseconds::max() on, the wait has no limit. */
using Timeout = std::chrono::duration<double, std::nano>;

/* ---- Errors ---------------------------------------------------------------------------------- */

/* TN_OK, or an error code of error.h with a message. It converts to true if it is an error. */
class [[nodiscard]] Error
{
  public:
    Error(int code = TN_OK, std::string why = "") : code_(code), why_(std::move(why))
    {
    }
    explicit operator bool() const noexcept
    {
        return code_ != TN_OK;
    }
    int code() const noexcept
    {
        return code_;
    }
    const char *message() const noexcept
    {
        return why_.empty() ? tn_strerror(code_) : why_.c_str();
    }
    /* Of a proposal: the fault of this member that has held it up, such as TN_ERROR_STALLED or
     * TN_ERROR_DISK_FULL; else TN_OK. The outcome is in code(): see struct tn_proposal_result. */
    int cause() const noexcept
    {
        return cause_;
    }
    /* Of a proposal with TN_ERROR_TOO_LARGE: true if the result was too long, not the value. The
     * value has had its effect, so do not propose it again. */
    bool was_executed() const noexcept
    {
        return was_executed_;
    }

  private:
    friend class Group;
    friend class Client;

    static Error of_proposal(int code, int cause, const std::string &details)
    {
        bool needs_outcome = code == TN_ERROR_UNKNOWN && !details.empty();
        Error error(code, needs_outcome ? tn_strerror(code) + (": " + details) : details);
        error.cause_ = cause;
        error.details_ = details;
        return error;
    }

    int code_;
    std::string why_;
    int cause_ = TN_OK;
    std::string details_; /* `why` of the proposal's result */
    bool was_executed_ = false;
};

/* A value or an error. It converts to true if it has a value. Using a value that is not there
 * throws std::runtime_error with the error's message. */
template <class T> class [[nodiscard]] Result
{
  public:
    Result(T value) : value_(std::move(value))
    {
    }
    Result(Error error) : error_(std::move(error))
    {
    }
    explicit operator bool() const noexcept
    {
        return value_.has_value();
    }
    const Error &error() const noexcept
    {
        return error_;
    }
    T &operator*() &
    {
        return value_ ? *value_ : throw std::runtime_error(error_.message());
    }
    T operator*() &&
    {
        return std::move(**this);
    }
    T *operator->()
    {
        return &**this;
    }

  private:
    std::optional<T> value_;
    Error error_;
};

namespace detail
{

/* Convert a timeout to at least 1 ns, because 0 means the default in the C library. */
inline tn_time nanoseconds(Timeout timeout)
{
    if (timeout.count() >= Timeout(std::chrono::nanoseconds::max()).count()) {
        return TN_TIME_NEVER;
    }
    return static_cast<tn_time>(std::max(1.0, timeout.count()));
}

/* Call a C function whose last parameters are `why` and `why_size`. */
template <class F, class... Arguments> Error call_with_why(F function, Arguments... arguments)
{
    char why[1024] = "";
    int error = function(arguments..., why, sizeof(why));
    return Error(error, why);
}

} // namespace detail
} // namespace tenure

#endif
