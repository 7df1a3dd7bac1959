// SPDX-License-Identifier: Apache-2.0
#include "server/status/process_usage.h"

#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace firn::server {
namespace {

// Returns the numbers that follow the last `marker` in a file of /proc. Other words count as 0.
std::vector<std::uint64_t> ProcFieldsAfter(const char* path, std::string_view marker) {
  std::string text;
  std::getline(std::ifstream(path), text, '\0');
  const std::size_t at = text.rfind(marker);
  std::istringstream words(at == std::string::npos ? "" : text.substr(at + marker.size()));
  std::vector<std::uint64_t> fields;
  for (std::string word; words >> word;) {
    fields.push_back(std::strtoull(word.c_str(), nullptr, 10));
  }
  return fields;
}

std::chrono::nanoseconds DurationOfTicks(std::uint64_t ticks) {
  return std::chrono::nanoseconds(std::chrono::seconds(1)) / ::sysconf(_SC_CLK_TCK) *
         static_cast<std::int64_t>(ticks);
}

}  // namespace

std::optional<ProcessUsage> ReadProcessUsage() {
  // Positions after the command name; see proc_pid_stat(5).
  enum Field : std::uint8_t { kUtime = 11, kStime = 12, kStartTime = 19, kVsize = 20, kRss = 21 };
  const std::vector<std::uint64_t> self = ProcFieldsAfter("/proc/self/stat", ")");
  if (self.size() <= kRss) {
    return std::nullopt;
  }
  return ProcessUsage{
      .cpu_time = DurationOfTicks(self[kUtime] + self[kStime]),
      .virtual_bytes = self[kVsize],
      .resident_bytes = self[kRss] * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE)),
      .started_after_boot = DurationOfTicks(self[kStartTime])};
}

std::optional<std::chrono::seconds> ReadBootTime() {
  const std::vector<std::uint64_t> fields = ProcFieldsAfter("/proc/stat", "btime");
  if (fields.empty()) {
    return std::nullopt;
  }
  return std::chrono::seconds(static_cast<std::int64_t>(fields.front()));
}

}  // namespace firn::server
