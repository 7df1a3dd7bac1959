// SPDX-License-Identifier: Apache-2.0
#include "replica/log_scrubber.h"

#include "base/check.h"
#include "replica/log/log_loss.h"
#include "replica/log/unsynced_marker.h"
#include "wal/segment_reader.h"

namespace firn {

Result<void> LogScrubber::Tick(WalNumber min_live, bool may_begin_round) {
  if (const std::optional<Result<LogMark>> end = checking_.Take()) {
    if (!*end && end->error().code != ErrorCode::kNoSpace) {
      return end->error();
    }
    if (*end && rounds_to_reread_-- == 0) {
      rounds_to_reread_ = context_.config.scrub_rounds_per_reread;
      rereading_.Start([this, min_live, mark = **end] { return Reread(min_live, mark); });
    }
  }
  if (!is_busy() && may_begin_round && ticks_to_round_-- == 0) {
    ticks_to_round_ = context_.config.scrub_round_ticks;
    checking_.Start([this] { return CheckSmallFiles(); });
  }
  return {};
}

Result<LogMark> LogScrubber::CheckSmallFiles() const {
  const NodeSetup& setup = context_.node;
  const auto warn = [&setup](const std::string& path) {
    setup.warn(path + " was damaged or missing, and has been restored: check the disk");
  };
  if (const auto names = context_.files.List(LogPath(setup));
      !names && names.error().code == ErrorCode::kNotFound) {
    FIRN_TRY(context_.files.CreateDirectory(LogPath(setup)));
  }
  FIRN_TRY_ASSIGN(const bool was_vote_damaged, node_.vote_file->Scrub());
  if (was_vote_damaged) {
    warn(JoinPath(LogPath(setup), kVoteFileName));
  }
  FIRN_TRY_ASSIGN(const bool was_identity_damaged, RestoreIdentity(setup, node_.identity));
  if (was_identity_damaged) {
    warn(JoinPath(setup.directory, kIdentityFileName));
  }
  FIRN_TRY_ASSIGN(const bool is_marked,
                  IsLogOfThisBoot(context_.files, LogPath(setup), setup.boot_id));
  if (!is_marked) {  // It is lost, or the disk was full.
    FIRN_TRY(MarkBootOfLog(context_.files, LogPath(setup), setup.boot_id));
  }
  FIRN_TRY(RecordLogEnd(node_));
  return node_.vote_file->record().log_end;
}

// Records after `end` may be in the middle of being written, so they prove nothing. Nor does a
// failed read: the file may be a spare segment that was just renamed.
std::optional<Error> LogScrubber::Reread(WalNumber min_live, const LogMark& end) const {
  const std::string directory = LogPath(context_.node);
  const Result<ReplayReport> read =
      ReplayLog(context_.files, directory,
                {.min_live = min_live, .content = LogContent::kRaftEntries, .ends_at_damage = true},
                [](const LogRecord&) { return Result<void>(); });
  const auto tail = SurveyLogTail(context_.files, directory, end);
  if (!read || !tail || end.segment < min_live ||
      (!LogMark{read->end.segment, read->end.offset}.IsBefore(end) &&
       *tail != PossibleLoss::kAnyIndex)) {
    return std::nullopt;
  }
  return Error{ErrorCode::kCorruption,
               directory + ": " +
                   (read->damage ? read->damage->context
                                 : wal::At(end.segment, end.offset) + ": missing or damaged")};
}

}  // namespace firn
