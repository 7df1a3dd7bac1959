// SPDX-License-Identifier: Apache-2.0

#include "server/access/access_log.h"

#include <utility>

namespace firn::server {

namespace {

constexpr std::chrono::seconds kWindow{1};
constexpr std::size_t kTextMax = 64;
// Indexed by AccessLog::Kind.
constexpr std::pair<net::LogLevel, std::string_view> kAccessEvents[] = {
    {net::LogLevel::kWarning, "access refused"},
    {net::LogLevel::kWarning, "login failed"},
    {net::LogLevel::kInfo, "login"}};

// Only truncates; the logger does the escaping.
std::string Truncate(const std::string& text) {
  return text.size() <= kTextMax ? text : text.substr(0, kTextMax) + "...";
}

}  // namespace

AccessLog::AccessLog(const Clock& clock, Sink sink) : clock_(clock), sink_(std::move(sink)) {
  for (const std::string_view reason :
       {refusal_reason::kNoIdentity, refusal_reason::kInvalidToken, refusal_reason::kInvalidProof,
        refusal_reason::kPermissionDenied, refusal_reason::kOverloaded,
        refusal_reason::kTooManyFailedLogins}) {
    counters_.refusals.emplace(reason, 0);
  }
}

void AccessLog::NoteRefusal(std::string_view method, const std::string& user,
                            const std::string& address, std::string_view reason) {
  {
    MutexLock lock(mutex_);
    ++counters_.refusals[std::string(reason)];
  }
  Write(kRefusal, {{"user", Truncate(user)},
                   {"address", address},
                   {"method", std::string(method)},
                   {"reason", std::string(reason)}});
}

void AccessLog::NoteLogin(const std::string& user, const std::string& address, bool succeeded) {
  {
    MutexLock lock(mutex_);
    ++(succeeded ? counters_.logins_succeeded : counters_.logins_failed);
  }
  Write(succeeded ? kLogin : kFailedLogin, {{"user", Truncate(user)}, {"address", address}});
}

void AccessLog::NoteChange(std::string_view method, const std::string& user,
                           const std::string& address, const std::string& what) {
  sink_(net::LogLevel::kInfo, net::FormatEvent("users changed", {{"user", Truncate(user)},
                                                                 {"address", address},
                                                                 {"method", std::string(method)},
                                                                 {"what", what}}));
}

void AccessLog::ReportOmitted() {
  for (const Kind kind : {kRefusal, kFailedLogin, kLogin}) {
    EndWindow(kind);
  }
}

// Does nothing until the window has expired.
void AccessLog::EndWindow(Kind kind) {
  std::uint64_t lines = 0;
  if (MutexLock lock(mutex_); clock_.Now() - windows_[kind].began >= kWindow) {
    lines = std::exchange(windows_[kind].lines, 0);
  }
  if (lines > kLinesPerSecond) {
    const auto& [level, event] = kAccessEvents[kind];
    sink_(level, net::FormatEvent(std::string(event) + ", lines suppressed",
                                  {{"count", std::to_string(lines - kLinesPerSecond)}}));
  }
}

// The sink may block, so it is called without the mutex.
void AccessLog::Write(Kind kind, std::initializer_list<net::LogField> fields) {
  EndWindow(kind);
  {
    MutexLock lock(mutex_);
    Window& window = windows_[kind];
    if (window.lines == 0) {
      window.began = clock_.Now();
    }
    if (++window.lines > kLinesPerSecond) {
      return;
    }
  }
  const auto& [level, event] = kAccessEvents[kind];
  sink_(level, net::FormatEvent(event, fields));
}

AccessCounters AccessLog::counters() const {
  MutexLock lock(mutex_);
  return counters_;
}

}  // namespace firn::server
