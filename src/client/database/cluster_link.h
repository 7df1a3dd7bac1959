// SPDX-License-Identifier: Apache-2.0
//
// What one process has of a Connection: sockets, sessions, the token and the leases. The
// connection, its calls and its snapshots share it. No callback owns it, so it never ends on the
// transport's thread. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "base/fork.h"
#include "client/calls/retry_loop.h"
#include "client/database/background_calls.h"
#include "client/database/call_grouper.h"
#include "client/database/cluster_url.h"
#include "client/database/errors.h"
#include "client/database/leases.h"
#include "client/database/outage.h"

namespace firn::client {

struct LinkSetup {
  ClusterUrl url{};
  TlsOptions tls{};
  std::function<Result<TlsOptions>()> reload_tls{};
  InterruptCheck is_interrupted = nullptr;
  std::chrono::nanoseconds (*call_age)() = nullptr;
  std::function<Dependencies(const ClientOptions&)> make_dependencies{};
};

class ClusterLink {
 public:
  using Answer = RetryLoop::Answer;
  using Encoder = std::function<std::string(const RequestTag&)>;

  ClusterLink(LinkSetup setup, const Routes& routes);
  ~ClusterLink();

  // See OpenCluster.
  Result<Routes> Connect();
  // Calls any member. `time_spent` counts against the deadline.
  Result<Answer> Call(const MethodInfo& method, Encoder encode,
                      std::chrono::nanoseconds time_spent = {});
  // Reads from a snapshot's member. Fails with kSnapshotLost if that member is dead, or if it hangs
  // and the cluster has others: soon with `can_restart`, and otherwise at the deadline.
  Result<Answer> ReadAt(const std::string& endpoint, const Encoder& encode, bool can_restart);
  Result<WriteOutcome> Settle(const WriteId& id);
  // Afterwards only ReadAt works.
  void Close();

  // During an outage, each call must pass Outage::Admit on its own.
  bool may_group() const {
    return setup_.url.timeout >= CallGrouper::kTimeoutMin && !outage_.is_ongoing();
  }
  CallGrouper& gets() { return gets_; }
  CallGrouper& writes() { return writes_; }
  Leases& leases() { return leases_; }
  std::string next_endpoint() const { return loop_.reader(); }

 private:
  void RefreshRoutesIfDue(std::chrono::nanoseconds now);
  Result<Answer> FinishCall(Reply<Answer> answer, const CallErrors& errors,
                            std::chrono::nanoseconds start);
  CallGrouper::Setup GrouperSetup(bool is_write);
  void StartGroup(bool is_write, std::string parts, std::shared_ptr<GroupTicket> ticket,
                  CallGrouper::Done done);
  Result<Answer> TryMember(CallSpec spec, std::chrono::milliseconds transfer_timeout);

  const LinkSetup setup_;
  const Dependencies dependencies_;
  RetryLoop loop_;
  BackgroundCalls background_{loop_};
  Leases leases_{background_, dependencies_};
  Outage outage_{setup_.url.timeout, setup_.call_age};
  CallGrouper gets_{GrouperSetup(false)};
  CallGrouper writes_{GrouperSetup(true)};
  std::atomic<bool> is_closed_{false};
  std::atomic<std::chrono::nanoseconds> routes_expire_at_{std::chrono::nanoseconds::min()};
};

using SharedLink = std::shared_ptr<ForkSafe<ClusterLink>>;

}  // namespace firn::client
