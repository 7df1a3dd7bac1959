// SPDX-License-Identifier: Apache-2.0
#include "server/call_watch.h"

#include <utility>

#include "base/check.h"
#include "base/mutex.h"

namespace firn::server {
namespace {

using std::chrono::milliseconds;

// Beyond the longest pause between two calls, for one that is on its way.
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
