// SPDX-License-Identifier: Apache-2.0
#include "server/foreign_cluster_guard.h"

#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "env/posix_file_system.h"
#include "replica/node_directory.h"
#include "rpc/support/log.h"
#include "rpc/support/whole_file.h"

namespace firn::server {

std::string ForeignClusterGuard::MarkPath() const { return JoinPath(data_, "CLAIMED"); }

void ForeignClusterGuard::Take(const std::string& by) {
  if (ReadWholeFile(*PosixFileSystem(), JoinPath(data_, kRecoveredFileName))) {
    return;  // The node was recovered from that cluster, which still has live members.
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

// --- Listening for former peers.

namespace {

using std::chrono::milliseconds;

// Added to the maximum redial interval to allow for a dial in flight.
constexpr milliseconds kMargin{500};
constexpr milliseconds kCallerLookInterval{20};

class Callers {
 public:
  void Note(const std::string& who) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    first_ = first_.empty() ? who : first_;
  }
  std::string first() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return first_;
  }

 private:
  mutable Mutex mutex_;
  std::string first_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace

Result<std::string> ListenForCallers(PeerTransportConfig wire, Scheduler& scheduler,
                                     const std::function<bool()>& is_stopping) {
  const std::chrono::nanoseconds limit = scheduler.clock().Now() + wire.redial_max + kMargin;
  Callers callers;
  FIRN_TRY_ASSIGN(const auto transport, PeerTransport::Listen(std::move(wire)));
  transport->Start({.receive = [](NodeId, PeerMessageKind, const std::string&) {},
                    .unreachable = [](NodeId) {},
                    .claimed = [&](const std::string& by) { callers.Note(by); }});
  while (callers.first().empty() && scheduler.clock().Now() < limit &&
         !(is_stopping && is_stopping())) {
    scheduler.Pause(kCallerLookInterval);
  }
  transport->Stop();
  return callers.first();
}

}  // namespace firn::server
