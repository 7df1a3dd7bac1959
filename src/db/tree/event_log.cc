// SPDX-License-Identifier: Apache-2.0
#include "db/tree/event_log.h"

#include <chrono>

#include "base/check.h"
#include "base/text/timestamp.h"
#include "db/directory/directory.h"
#include "firn/result.h"

namespace firn {

namespace {

// Keeps each event on one line, even if a name contains a newline.
std::string AsLine(const Event& event, std::chrono::milliseconds now) {
  std::string line = text::Timestamp(now) + " " + std::string(Name(event.kind)) + ": " + event.text;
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
    case Event::Kind::kMirror: return "mirror";
  }
  return "unknown";
}

void EventLog::Report(const Event& event) {
  if (setup_.options.callbacks.event) {
    setup_.options.callbacks.event(event);
  }
  if (!setup_.environment.logs_events || setup_.options.read_only) {
    return;
  }
  MutexLock lock(mutex_);
  static_cast<void>(AppendLine(setup_, AsLine(event, setup_.WallNow())));
}

}  // namespace firn
