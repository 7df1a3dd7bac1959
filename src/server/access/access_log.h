// SPDX-License-Identifier: Apache-2.0
//
// Logs denials, logins and changes to users and roles, with the user, client address, method and
// reason, and keeps counters for the metrics page. Never logs a password, token, key or value.
// Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/mutex.h"
#include "net/log.h"

namespace firn::server {

// The metrics page lists these from startup. Callers may pass other reasons, but only
// constants, never client input.
namespace refusal_reason {
inline constexpr std::string_view kNoIdentity = "no_identity";
inline constexpr std::string_view kInvalidToken = "invalid_token";
inline constexpr std::string_view kInvalidProof = "invalid_proof";
inline constexpr std::string_view kPermissionDenied = "permission_denied";
inline constexpr std::string_view kOverloaded = "overloaded";
inline constexpr std::string_view kTooManyFailedLogins = "too_many_failed_logins";
}  // namespace refusal_reason

// Totals since startup.
struct AccessCounters {
  std::map<std::string, std::uint64_t, std::less<>> refusals;  // Rejected calls by reason.
  std::uint64_t logins_failed = 0;
  std::uint64_t logins_succeeded = 0;
};

class AccessLog {
 public:
  // Receives lines formatted by FormatEvent.
  using Sink = std::function<void(net::LogLevel level, const std::string& line)>;
  // Rate limit per kind of line that any client can cause. Excess lines are counted and summarized
  // in one line.
  static constexpr std::uint64_t kLinesPerSecond = 20;

  explicit AccessLog(const Clock& clock)
      : AccessLog(clock,
                  [](net::LogLevel level, const std::string& line) { net::Log(level, line); }) {}
  AccessLog(const Clock& clock, Sink sink);

  // `user` is empty for an unauthenticated caller.
  void NoteRefusal(std::string_view method, const std::string& user, const std::string& address,
                   std::string_view reason) FIRN_EXCLUDES(mutex_);
  void NoteLogin(const std::string& user, const std::string& address, bool succeeded)
      FIRN_EXCLUDES(mutex_);
  // Logs a committed auth change. `what` names the affected user or role. The line is never
  // suppressed, so other changes cannot hide one.
  void NoteChange(std::string_view method, const std::string& user, const std::string& address,
                  const std::string& what) FIRN_EXCLUDES(mutex_);

  // Reports the lines suppressed in expired windows. Call about once a second.
  void ReportOmitted() FIRN_EXCLUDES(mutex_);

  AccessCounters counters() const FIRN_EXCLUDES(mutex_);

 private:
  enum Kind : std::uint8_t { kRefusal, kFailedLogin, kLogin };
  // A one-second rate limit window for one kind of line.
  struct Window {
    std::chrono::nanoseconds began{0};
    std::uint64_t lines = 0;  // Written or suppressed.
  };

  void Write(Kind kind, std::initializer_list<net::LogField> fields) FIRN_EXCLUDES(mutex_);
  void EndWindow(Kind kind) FIRN_EXCLUDES(mutex_);

  const Clock& clock_;
  const Sink sink_;
  mutable Mutex mutex_;
  std::array<Window, kLogin + 1> windows_ FIRN_GUARDED_BY(mutex_);
  AccessCounters counters_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
