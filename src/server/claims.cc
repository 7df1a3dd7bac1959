// SPDX-License-Identifier: Apache-2.0
#include "server/claims.h"

#include <utility>

#include "base/check.h"
#include "env/posix_file_system.h"
#include "replica/node_directory.h"
#include "rpc/support/log.h"
#include "rpc/support/whole_file.h"
#include "server/call_watch.h"

namespace firn::server {

std::string ForeignClusterGuard::MarkPath() const { return JoinPath(data_, "CLAIMED"); }

void ForeignClusterGuard::Take(const std::string& by) {
  if (ReadWholeFile(*PosixFileSystem(), JoinPath(data_, kRecoveredFileName))) {
    return;  // Its data come from that cluster, of which others are left.
  }
  if (!availability_.Claim(by)) {
    return;
  }
  Log(LogLevel::kError, "this node takes no requests",
      {{"why", by +
                   " takes it for a member of its own: if the disk of this node was lost, stop it, "
                   "empty " +
                   data_ +
                   " and start it with --join; if not, remove it there and start it again"}});
  if (const Result<void> noted = ReplaceFile(MarkPath(), by); !noted) {
    Log(LogLevel::kWarning, "the next start will not know of it", {{"why", noted.error().context}});
  }
}

Result<void> ForeignClusterGuard::Recall(PeerTransportConfig wire, Scheduler& scheduler,
                                         const std::function<bool()>& is_stopping) {
  if (!ReadWholeFile(*PosixFileSystem(), MarkPath())) {
    return {};
  }
  FIRN_TRY_ASSIGN(const std::string by, ListenForCallers(std::move(wire), scheduler, is_stopping));
  if (by.empty()) {
    return PosixFileSystem()->Delete(MarkPath());
  }
  Take(by);
  return {};
}

}  // namespace firn::server
