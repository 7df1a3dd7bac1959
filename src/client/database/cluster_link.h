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
#include "client/database/cluster_url.h"
#include "client/database/errors.h"
#include "client/database/leases.h"
#include "client/database/operation_queue.h"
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
  // Calls any member, and blocks. Reads and commits are operations instead.
  Result<Answer> Call(const MethodInfo& method, Encoder encode);
  // Like Call, but does not block. `done` must not block either.
  RetryLoop::Handle Start(CallSpec spec, std::function<void(Result<Answer>)> done);
  // The link must outlive the operation's end, and any call of its Cancel.
  OperationPtr NewOperation(Operation::Request request, std::function<void(Result<Answer>)> done);
  // These two do not block. An operation may wait for the second.
  void Submit(const OperationPtr& operation);
  void SendSubmitted() { queue_.SendWhenIdle(); }
  Result<WriteOutcome> Settle(const WriteId& id);
  // Afterwards only reads from snapshots work.
  void Close();

  Transport& transport() const { return loop_.transport(); }
  InterruptCheck interrupt_check() const { return setup_.is_interrupted; }
  const Clock& clock() const { return *dependencies_.clock; }
  std::chrono::milliseconds timeout() const { return setup_.url.timeout; }
  Leases& leases() { return leases_; }
  std::string next_endpoint() const { return loop_.reader(); }

 private:
  void RefreshRoutesIfDue(std::chrono::nanoseconds now);
  Result<Answer> FinishCall(Reply<Answer> answer, const CallErrors& errors,
                            std::chrono::nanoseconds start);

  const LinkSetup setup_;
  const Dependencies dependencies_;
  RetryLoop loop_;
  BackgroundCalls background_{loop_};
  Leases leases_{background_, dependencies_};
  Outage outage_{setup_.url.timeout, setup_.call_age};
  std::atomic<bool> is_closed_{false};
  std::atomic<std::chrono::nanoseconds> routes_expire_at_{std::chrono::nanoseconds::min()};
  OperationQueue queue_{loop_, *dependencies_.clock,
                        std::bind_front(&ClusterLink::FinishCall, this)};
};

using SharedLink = std::shared_ptr<ForkSafe<ClusterLink>>;

}  // namespace firn::client
