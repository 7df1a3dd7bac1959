// SPDX-License-Identifier: Apache-2.0
//
// Waits for a call whose work grows with the data. Such a call has no deadline unless the user sets
// one, so small requests beside it, called probes, tell a busy node from a dead one.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "cli/store/client_command.h"
#include "cli/store/store.h"

namespace firn::cli {

// A reply that a callback delivers. The callback may outlive this object.
template <typename T>
class PendingReply {
 public:
  std::function<void(Reply<T>)> callback() const {
    return [promise = promise_](Reply<T> reply) { promise->set_value(std::move(reply)); };
  }
  bool Await(std::chrono::milliseconds wait) const {
    return future_.wait_for(wait) == std::future_status::ready;
  }
  Reply<T> Take() { return future_.get(); }

 private:
  std::shared_ptr<std::promise<Reply<T>>> promise_ = std::make_shared<std::promise<Reply<T>>>();
  std::future<Reply<T>> future_ = promise_->get_future();
};

struct LongCall {
  // Waits for up to this long, and returns whether the call has ended.
  std::function<bool(std::chrono::milliseconds)> await;
  // Starts a probe of the call's node, with the usual deadline.
  std::function<void(std::function<void(Reply<Done>)>)> probe;
};

// Returns once the call has ended, or with kUnavailable once a probe has found the node
// unavailable. A call that ends within a second causes no probe.
Reply<Done> AwaitWhileAlive(const LongCall& call);

// The usual deadline applies only to retries, because a node may answer probes and refuse the work.
inline client::CallOptions LongCallOptions(const client::ClientOptions& options, std::string node) {
  return {.timeout = options.long_timeout,
          .endpoint = std::move(node),
          .retry_timeout = options.timeout};
}

// Adds to the failure of maintenance that the node may have begun.
client::Failure AsUnfinishedWork(client::Failure failure);

// Sends a flush or a compaction to `node`, and waits for it. `on_levels` sees the answers to the
// probes, on any thread, and even after the return.
template <typename Request>
Reply<client::ResponseTo<Request>> RunOnNode(
    const ClientContext& context, const std::string& node, const Request& request,
    const std::function<void(const v1::GetLevelsResponse&)>& on_levels = nullptr) {
  PendingReply<client::ResponseTo<Request>> response;
  context.client->Start(request, LongCallOptions(context.client_options, node),
                        response.callback());
  const auto probe = [&](const std::function<void(Reply<Done>)>& done) {
    context.client->Start(v1::GetLevelsRequest(), {.endpoint = node},
                          [done, on_levels](const Reply<v1::GetLevelsResponse>& levels) {
                            if (levels && on_levels) {
                              on_levels(*levels);
                            }
                            done(levels ? Reply<Done>(Done{}) : levels.error());
                          });
  };
  const Reply<Done> ended = AwaitWhileAlive(
      {.await = [&](std::chrono::milliseconds wait) { return response.Await(wait); },
       .probe = probe});
  if (!ended) {
    return AsUnfinishedWork({client::FailureKind::kUnknownOutcome, ended.error().context});
  }
  Reply<client::ResponseTo<Request>> reply = response.Take();
  return reply ? std::move(reply) : AsUnfinishedWork(reply.error());
}

// The node on which a command does maintenance, and its tables before that.
struct ChosenNode {
  std::string address;
  v1::GetLevelsResponse levels;
};

// Finds --node, or else the first node that responds, within the usual deadline.
Reply<ChosenNode> ChooseNode(const ClientContext& context);

inline constexpr const char* kLongTimeoutHelp =
    "Stop waiting for a node after this many seconds [wait while it responds]";

}  // namespace firn::cli
