// SPDX-License-Identifier: Apache-2.0
// Tells what a Raft log may have lost: nothing, a last write that is torn or damaged, or entries
// that were synced. Two witnesses make a loss certain, and neither costs a write a second sync: the
// marker that follows each sync in the log, and the end of the log that VOTE records from time to
// time. Record headers have checksums of their own, so those behind the damage bound the loss.
#pragma once

#include <optional>
#include <string>

#include "env/file_system.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/log/raft_log.h"
#include "replica/log/vote_file.h"

namespace firn {

// The highest index that the log may have ended at, judging by the records from `from` on. It is
// PossibleLoss::kAnyIndex if that segment is missing or cut, and nothing if no entry follows.
Result<std::optional<LogIndex>> SurveyLogTail(FileSystem& files, const std::string& directory,
                                              const LogMark& from);

struct RaftLogLoss {
  PossibleLoss loss;
  std::string reason;  // Names the file.
};

// `log` was just inspected in `setup`.
Result<RaftLogLoss> AssessLogLoss(const RaftLogSetup& setup, const RaftLog& log,
                                  const VoteRecord& vote);

// For a log that is given up as a whole.
Result<PossibleLoss> LossOfWholeLog(const RaftLogSetup& setup, const VoteRecord& vote);

}  // namespace firn
