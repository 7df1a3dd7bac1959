// SPDX-License-Identifier: Apache-2.0
#include "replica/node/node_parts.h"

#include "base/check.h"
#include "replica/log/unsynced_marker.h"

namespace firn {

Result<void> RecordLogEnd(const NodeParts& parts) {
  VoteRecord record = parts.vote_file->record();
  if (const LogMark end = parts.log->end(); end != LogMark()) {
    FIRN_TRY(parts.log->Sync());
    record.log_end = end;
  }
  return parts.vote_file->Write(record);
}

Result<void> CloseNode(const NodeSetup& setup, NodeParts& parts) {
  FIRN_TRY(RecordLogEnd(parts));
  return MarkUnsynced(*setup.environment.files, setup.directory, {});
}

}  // namespace firn
