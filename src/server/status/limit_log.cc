// SPDX-License-Identifier: Apache-2.0
#include "server/status/limit_log.h"

#include "net/log.h"

namespace firn::server {

std::vector<std::string> LimitLog::TakeDueLines(const std::vector<LimitCount>& counts,
                                                std::chrono::nanoseconds now) {
  constexpr std::chrono::seconds kQuietTime{10};
  std::vector<std::string> lines;
  for (const LimitCount& count : counts) {
    Logged& logged = logged_[count.name];
    const std::uint64_t times = count.times_reached - logged.times_reached;
    if (times > 0 && now >= logged.quiet_until) {
      lines.push_back(net::FormatEvent("limit reached", {{"limit", std::string(count.name)},
                                                         {"times", std::to_string(times)},
                                                         {"advice", std::string(count.advice)}}));
      logged = {.times_reached = count.times_reached, .quiet_until = now + kQuietTime};
    }
  }
  return lines;
}

}  // namespace firn::server
