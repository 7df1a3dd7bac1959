// SPDX-License-Identifier: Apache-2.0
#include "db/event_log.h"

#include <array>
#include <chrono>
#include <cstdio>
#include <ctime>

#include "base/check.h"
#include "db/directory.h"
#include "firn/result.h"

namespace firn {

namespace {

// "2026-12-22T02:13:25.120Z", in UTC.
std::string TimeOf(std::chrono::milliseconds since_1970) {
  const std::time_t seconds = since_1970.count() / 1000;
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 40> text{};
  const std::size_t length = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &parts);
  std::array<char, 8> rest{};
  std::snprintf(rest.data(), rest.size(), ".%03dZ", static_cast<int>(since_1970.count() % 1000));
  return std::string(text.data(), length) + rest.data();
}

// Keeps each event on one line, even if a name contains a newline.
std::string AsLine(const Event& event, std::chrono::milliseconds now) {
  std::string line = TimeOf(now) + " " + std::string(Name(event.kind)) + ": " + event.text;
  for (char& byte : line) {
    byte = byte == '\n' ? ' ' : byte;
  }
  return line + "\n";
}

// Events are rare, so the file is opened for each and an idle database holds no descriptor for it.
Result<void> AppendLine(const EngineSetup& setup, const std::string& line) {
  constexpr std::uint64_t kFileBytesMax = std::uint64_t{1} << 20;  // Then the file is rotated.
  FileSystem& files = setup.files();
  const std::string path = JoinPath(setup.directory, kEventsFileName);
  std::uint64_t end = 0;
  if (const auto existing = files.OpenReadable(path)) {
    FIRN_TRY_ASSIGN(end, (*existing)->Size());
  } else if (existing.error().code != ErrorCode::kNotFound) {
    return existing.error();
  }
  if (end + line.size() > kFileBytesMax) {
    const std::string older = JoinPath(setup.directory, kOlderEventsFileName);
    static_cast<void>(files.Delete(older));
    static_cast<void>(files.Link(path, older));
    FIRN_TRY(files.Delete(path));
    end = 0;
  }
  FIRN_TRY_ASSIGN(const auto file, files.OpenSlotted(path));
  return file->Write(end, line);
}

}  // namespace

std::string_view Name(Event::Kind kind) {
  switch (kind) {
    case Event::Kind::kOpened: return "opened";
    case Event::Kind::kClosed: return "closed";
    case Event::Kind::kFlushed: return "flushed";
    case Event::Kind::kMerged: return "merged";
    case Event::Kind::kHeldUp: return "held up";
    case Event::Kind::kDamaged: return "damaged";
    case Event::Kind::kNoSpace: return "no space";
    case Event::Kind::kSpaceAgain: return "space again";
    case Event::Kind::kReadOnly: return "read-only";
    case Event::Kind::kArchive: return "archive";
  }
  return "unknown";
}

std::string InMebibytes(std::uint64_t bytes) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.1f MiB", static_cast<double>(bytes) / (1 << 20));
  return text.data();
}

void EventLog::Report(const Event& event) {
  if (setup_.options.callbacks.event) {
    setup_.options.callbacks.event(event);
  }
  if (!setup_.environment.logs_events || setup_.options.read_only) {
    return;
  }
  MutexLock lock(mutex_);
  static_cast<void>(AppendLine(setup_, AsLine(event, setup_.UnixNow())));
}

}  // namespace firn
