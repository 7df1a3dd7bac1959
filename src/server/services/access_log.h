// SPDX-License-Identifier: Apache-2.0
//
// The log of who was refused, who logged in and who changed users and roles: one line for each,
// with user, client address, method and reason, and counters for the metrics page. Lines never
// contain a password, a token, a key or a value. Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "rpc/support/log.h"
#include "server/http/node_report.h"
#include "server/services/rpc_counts.h"

namespace firn::server {

// Reasons that the metrics page lists from the start. Callers may name others: a reason is a
// constant of the program, never text from a client.
namespace refusal_reason {
inline constexpr std::string_view kNoIdentity = "no_identity";
inline constexpr std::string_view kInvalidToken = "invalid_token";
inline constexpr std::string_view kInvalidProof = "invalid_proof";  // Of a node.
inline constexpr std::string_view kPermissionDenied = "permission_denied";
inline constexpr std::string_view kOverloaded = "overloaded";
inline constexpr std::string_view kTooManyFailedLogins = "too_many_failed_logins";
}  // namespace refusal_reason

class AccessLog {
 public:
  // Takes a line as FormatEvent makes it.
  using Sink = std::function<void(LogLevel level, const std::string& line)>;
  // Per second and kind of line. The others are counted, and one line tells their number.
  static constexpr std::uint64_t kLinesPerSecond = 20;

  explicit AccessLog(const Clock& clock)
      : AccessLog(clock, [](LogLevel level, const std::string& line) { Log(level, line); }) {}
  AccessLog(const Clock& clock, Sink sink);

  // An empty user has not said who it is.
  void NoteRefusal(Method method, const std::string& user, const std::string& address,
                   std::string_view reason) FIRN_EXCLUDES(mutex_);
  void NoteLogin(const std::string& user, const std::string& address, bool succeeded)
      FIRN_EXCLUDES(mutex_);
  // A change of users or roles that is committed. `what` names the user or role that it is about.
  void NoteChange(Method method, const std::string& user, const std::string& address,
                  const std::string& what) FIRN_EXCLUDES(mutex_);

  // Reports what was left out more than a second ago. To be called every second or so.
  void ReportOmitted() FIRN_EXCLUDES(mutex_);

  AccessCounters counters() const FIRN_EXCLUDES(mutex_);

 private:
  enum class Kind : std::uint8_t { kRefusal, kFailedLogin, kLogin, kChange };
  static constexpr std::size_t kKindCount = 4;
  struct Line {
    LogLevel level = LogLevel::kInfo;
    std::string text;
  };
  // One second of lines of one kind.
  struct Window {
    std::chrono::nanoseconds began{0};
    std::uint64_t written = 0;
    std::uint64_t omitted = 0;
  };

  static std::string_view EventOf(Kind kind);
  static LogLevel LevelOf(Kind kind);
  void Write(Kind kind, std::initializer_list<LogField> fields) FIRN_EXCLUDES(mutex_);
  void EndWindow(Kind kind, std::vector<Line>& lines) FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  const Sink sink_;
  mutable Mutex mutex_;
  std::array<Window, kKindCount> windows_ FIRN_GUARDED_BY(mutex_);
  AccessCounters counters_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
