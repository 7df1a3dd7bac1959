// SPDX-License-Identifier: Apache-2.0
#include "client/http2/channel_pool.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "client/http2/advice.h"

namespace firn::client::http2 {

namespace {

// A call soon moves on from a dead node. The timeout doubles after a failure, for slow networks.
constexpr std::chrono::milliseconds kConnectTimeout{1'000};
constexpr int kConnectDoublingsMax = 2;

Attempt Cancelled() {
  return {.code = rpc::RpcCode::kCancelled, .text = "the call was cancelled", .was_sent = false};
}

bool IsFlagged(const Exchange& exchange) {
  const CancelFlag* flag = exchange.outgoing.is_cancelled;
  return !exchange.is_streaming && flag != nullptr && *flag;
}

void CancelExchange(Exchange& exchange) {
  if (!exchange.end) {
    exchange.channel->session().Abort(exchange, Cancelled());
  }
}

}  // namespace

ChannelPool::ChannelPool(const ClientOptions& options, const Clock& clock, Resolver resolver)
    : clock_(clock),
      channels_per_node_(static_cast<std::size_t>(std::max(options.connections, 1))),
      context_{.tls = MakeTlsConfig(options.tls),
               .token = options.token,
               .resolver = std::move(resolver)} {}

bool ChannelPool::RunRound(std::vector<PoolCommand>& commands, bool waits_if_idle) {
  context_.now = clock_.Now();
  for (PoolCommand& command : commands) {
    Run(command);
  }
  commands.clear();
  AdvanceChannels();
  if (CallReaders() || (!waits_if_idle && exchange_count() == 0)) {
    poller().WakeAt(context_.now);
  } else if (has_readers()) {
    poller().WakeAt(deadlines_.begin()->first);
  }
  for (const OpenChannel& open : channels_) {
    open.channel->Watch();
  }
  const bool is_signalled = poller().Wait(context_.now);
  context_.now = clock_.Now();
  AdvanceChannels();
  ExpireDeadlines();
  CallReaders();
  return is_signalled;
}

void ChannelPool::Run(PoolCommand& command) {
  const ExchangePtr& exchange = command.exchange;
  if (command.reader) {
    FIRN_CHECK(!exchange->reader);
    exchange->reader = std::move(command.reader);
    exchange->read_at = context_.now;
    exchange->deadline = InstantAfter(context_.now, command.timeout);
    exchange->timer = deadlines_.emplace(exchange->deadline, exchange);
  }
  switch (command.kind) {
    case PoolCommand::Kind::kStart: return Start(exchange);
    case PoolCommand::Kind::kRead: return context_.ready.push_back(exchange);
    case PoolCommand::Kind::kAbandon: return CancelExchange(*exchange);
    case PoolCommand::Kind::kCancelFlagged:
      for (const auto& [deadline, each] : deadlines_) {
        if (IsFlagged(*each)) {
          CancelExchange(*each);
        }
      }
      return;
    case PoolCommand::Kind::kCancelAll:
      is_cancelled_ = true;
      for (const OpenChannel& open : std::exchange(channels_, {})) {
        open.channel->session().AbortAll(Cancelled());
      }
      return;
  }
}

void ChannelPool::Start(const ExchangePtr& exchange) {
  if (is_cancelled_ || IsFlagged(*exchange)) {
    exchange->end = Cancelled();
  } else if (const Result<Channel*> channel = ChannelTo(exchange->outgoing.endpoint)) {
    exchange->channel = *channel;
    return exchange->channel->session().Add(exchange);
  } else {
    exchange->end = Attempt{
        .code = rpc::RpcCode::kUnavailable, .text = channel.error().context, .was_sent = false};
  }
  context_.ready.push_back(exchange);
}

Result<Channel*> ChannelPool::ChannelTo(const std::string& endpoint) {
  if (!context_.tls) {
    return Error{ErrorCode::kInvalidArgument,
                 "TLS handshake failed: " + context_.tls.error().context};
  }
  Node& node = nodes_[endpoint];
  node.channels.resize(channels_per_node_);
  std::weak_ptr<Channel>& slot = node.channels[node.turn++ % channels_per_node_];
  if (const std::shared_ptr<Channel> channel = slot.lock(); channel && channel->CheckUsable()) {
    return channel.get();
  }
  FIRN_TRY_ASSIGN(const Target target, ParseTarget(endpoint));
  const auto channel =
      std::make_shared<Channel>(context_, target, kConnectTimeout * (1 << node.failed_dials));
  slot = channel;
  channels_.push_back({channel, &node});
  return channel.get();
}

void ChannelPool::AdvanceChannels() {
  for (const auto& [channel, node] : channels_) {
    if (!channel->is_finished()) {
      channel->Advance();
    }
    if (channel->session().is_established()) {
      node->failed_dials = 0;
    } else if (channel->is_finished()) {
      node->failed_dials = std::min(node->failed_dials + 1, kConnectDoublingsMax);
    }
  }
  std::erase_if(channels_, [](const OpenChannel& open) { return open.channel->is_finished(); });
}

void ChannelPool::ExpireDeadlines() {
  const auto last = deadlines_.upper_bound(context_.now);
  for (auto each = deadlines_.begin(); each != last; ++each) {
    if (Exchange& exchange = *each->second; !exchange.has_result()) {
      exchange.channel->TimeOut(exchange);
    }
  }
  if (last != deadlines_.begin()) {
    AdvanceChannels();  // Sends the resets, because this may be the last round for long.
  }
}

bool ChannelPool::CallReaders() {
  bool has_called = false;
  delivering_.swap(context_.ready);
  for (const ExchangePtr& exchange : delivering_) {
    if (exchange->reader && exchange->has_result()) {
      deadlines_.erase(exchange->timer);
      std::exchange(exchange->reader, nullptr)(TakeResult(*exchange));
      has_called = true;
    }
  }
  delivering_.clear();
  return has_called;
}

Attempt ChannelPool::TakeResult(Exchange& exchange) const {
  Attempt result = exchange.TakeResult();
  if (!exchange.end) {
    exchange.channel->session().Resume(exchange);
  }
  // A server may reset a call at its deadline, before this thread has noticed the time.
  if (result.code == rpc::RpcCode::kCancelled && context_.now >= exchange.deadline) {
    result.code = rpc::RpcCode::kDeadlineExceeded;
    result.text = "timed out waiting for a response";
  }
  AddAdvice(result);
  return result;
}

std::size_t ChannelPool::exchange_count() const {
  std::size_t count = 0;
  for (const OpenChannel& open : channels_) {
    count += open.channel->session().exchange_count();
  }
  return count;
}

}  // namespace firn::client::http2
