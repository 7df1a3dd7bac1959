// SPDX-License-Identifier: Apache-2.0
#include "server/services/access_log.h"

#include <utility>

namespace firn::server {
namespace {

constexpr std::chrono::seconds kWindow{1};
constexpr std::size_t kTextMax = 64;

// Log escapes it.
std::string Cut(const std::string& text) {
  return text.size() <= kTextMax ? text : text.substr(0, kTextMax) + "...";
}

}  // namespace

AccessLog::AccessLog(const Clock& clock, Sink sink) : clock_(clock), sink_(std::move(sink)) {
  for (const std::string_view reason :
       {refusal_reason::kNoIdentity, refusal_reason::kInvalidToken,
        refusal_reason::kPermissionDenied, refusal_reason::kOverloaded,
        refusal_reason::kTooManyFailedLogins}) {
    counters_.refusals.emplace(reason, 0);
  }
}

std::string_view AccessLog::EventOf(Kind kind) {
  switch (kind) {
    case Kind::kRefusal: return "access refused";
    case Kind::kFailedLogin: return "login failed";
    case Kind::kLogin: return "login";
    case Kind::kChange: return "users changed";
  }
  return {};
}

LogLevel AccessLog::LevelOf(Kind kind) {
  return kind == Kind::kRefusal || kind == Kind::kFailedLogin ? LogLevel::kWarning
                                                              : LogLevel::kInfo;
}

void AccessLog::NoteRefusal(Method method, const std::string& user, const std::string& address,
                            std::string_view reason) {
  {
    MutexLock lock(mutex_);
    auto& refusals = counters_.refusals;
    const auto count = refusals.find(reason);
    ++(count == refusals.end() ? refusals.emplace(reason, 0).first : count)->second;
  }
  Write(Kind::kRefusal, {{"user", Cut(user)},
                         {"address", address},
                         {"method", std::string(Name(method))},
                         {"reason", std::string(reason)}});
}

void AccessLog::NoteLogin(const std::string& user, const std::string& address, bool succeeded) {
  {
    MutexLock lock(mutex_);
    ++(succeeded ? counters_.logins_succeeded : counters_.logins_failed);
  }
  Write(succeeded ? Kind::kLogin : Kind::kFailedLogin, {{"user", Cut(user)}, {"address", address}});
}

void AccessLog::NoteChange(Method method, const std::string& user, const std::string& address,
                           const std::string& what) {
  Write(Kind::kChange, {{"user", Cut(user)},
                        {"address", address},
                        {"method", std::string(Name(method))},
                        {"what", Cut(what)}});
}

void AccessLog::ReportOmitted() {
  std::vector<Line> lines;
  {
    MutexLock lock(mutex_);
    for (std::size_t kind = 0; kind < kKindCount; ++kind) {
      EndWindow(static_cast<Kind>(kind), lines);
    }
  }
  for (const Line& line : lines) {
    sink_(line.level, line.text);
  }
}

// Once its second is over.
void AccessLog::EndWindow(Kind kind, std::vector<Line>& lines) {
  Window& window = windows_[static_cast<std::size_t>(kind)];
  const std::chrono::nanoseconds now = clock_.Now();
  if (window.written == 0 || now - window.began < kWindow) {
    return;
  }
  if (window.omitted != 0) {
    lines.push_back({.level = LevelOf(kind),
                     .text = FormatEvent(std::string(EventOf(kind)) + ", lines left out",
                                         {{"count", std::to_string(window.omitted)}})});
  }
  window = {};
}

// The sink may block, so it is called without the mutex.
void AccessLog::Write(Kind kind, std::initializer_list<LogField> fields) {
  std::vector<Line> lines;
  {
    MutexLock lock(mutex_);
    EndWindow(kind, lines);
    Window& window = windows_[static_cast<std::size_t>(kind)];
    if (window.written == kLinesPerSecond) {
      ++window.omitted;
      return;
    }
    if (window.written == 0) {
      window.began = clock_.Now();
    }
    ++window.written;
  }
  lines.push_back({.level = LevelOf(kind), .text = FormatEvent(EventOf(kind), fields)});
  for (const Line& line : lines) {
    sink_(line.level, line.text);
  }
}

AccessCounters AccessLog::counters() const {
  MutexLock lock(mutex_);
  return counters_;
}

}  // namespace firn::server
