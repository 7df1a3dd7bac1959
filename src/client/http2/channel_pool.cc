// SPDX-License-Identifier: Apache-2.0
#include "client/http2/channel_pool.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/check.h"
#include "client/http2/advice.h"

namespace firn::client::http2 {

namespace {

// A call soon moves on from a dead node. The timeout doubles after a failure, for slow networks.
constexpr std::chrono::milliseconds kConnectTimeout{1'000};
constexpr int kConnectDoublingsMax = 2;
constexpr int kHandshakeDoublingsMax = 6;  // A proxy may accept long before its node is ready.

Attempt Cancelled() {
  return {.code = rpc::RpcCode::kCancelled, .text = "the call was cancelled", .was_sent = false};
}

bool IsFlagged(const Exchange& exchange) {
  const CancelFlag* flag = exchange.outgoing.is_cancelled;
  return !exchange.is_streaming && flag != nullptr && *flag;
}

bool IsGivenUp(const Exchange& exchange, Instant now) {
  const OutgoingRequest& outgoing = exchange.outgoing;
  return outgoing.on_overdue && exchange.channel->progress_at() + outgoing.patience <= now &&
         outgoing.on_overdue(outgoing.endpoint, now - exchange.read_at);
}

// The progress of other calls must not keep one alive that a node has forgotten. But the kernel
// reports uploads only by connection, so a large request takes that progress for its own.
bool TakeOwnProgress(Exchange& exchange) {
  constexpr std::size_t kLargeRequestBytes = 64 << 10;
  return std::exchange(exchange.has_new_data, false) ||
         (exchange.outgoing.request.size() > kLargeRequestBytes &&
          exchange.channel->progress_at() > exchange.read_at);
}

// Returns when the exchange times out, unless its connection makes progress until then.
Instant UpdateDeadline(Exchange& exchange, Instant now) {
  const OutgoingRequest& outgoing = exchange.outgoing;
  if (now >= exchange.deadline && outgoing.overtime.count() > 0 && TakeOwnProgress(exchange)) {
    exchange.is_in_overtime = true;
    exchange.deadline = InstantAfter(now, outgoing.overtime);
  }
  if (exchange.is_streaming) {
    return exchange.deadline;
  }
  // No retry can follow in overtime, so nothing is gained by giving up early.
  const Instant active_at = std::max(exchange.read_at, exchange.channel->progress_at());
  return std::min(
      exchange.deadline,
      InstantAfter(active_at, exchange.is_in_overtime ? outgoing.overtime : outgoing.timeout));
}

void CancelExchange(Exchange& exchange) {
  if (!exchange.end) {
    exchange.channel->GiveUp(exchange, Cancelled());
  }
}

}  // namespace

ChannelPool::ChannelPool(const ClientOptions& options, const Clock& clock, Resolver resolver)
    : clock_(clock),
      reload_tls_(options.reload_tls),
      tls_options_(options.tls),
      context_{.tls = MakeTlsConfig(options.tls),
               .token = options.token,
               .resolver = std::move(resolver)} {}

bool ChannelPool::RunRound(std::vector<PoolCommand>& commands, Round round) {
  context_.now = clock_.Now();
  auto next = commands.begin();
  for (; next != commands.end(); ++next) {
    const bool starts = next->kind == PoolCommand::Kind::kStart;
    Channel* const usable = starts ? FindUsable(next->exchange->outgoing) : nullptr;
    if (starts && usable == nullptr && round == Round::kEventLoop) {
      break;
    }
    Run(*next, usable);
  }
  commands.erase(commands.begin(), next);
  AdvanceChannels();
  if (CallReaders() || (round != Round::kCaller && exchange_count() == 0)) {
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

bool ChannelPool::is_connecting() const {
  return std::ranges::any_of(
      channels_, [](const OpenChannel& open) { return !open.channel->session().is_established(); });
}

bool ChannelPool::LeaveTo(SocketWatcher& watcher,
                          const std::weak_ptr<SocketWatcher::Owner>& owner) const {
  return context_.ready.empty() && timed_readers_ == 0 &&
         std::ranges::all_of(channels_, [&](const OpenChannel& open) {
           return open.channel->LeaveTo(watcher, owner);
         });
}

void ChannelPool::Run(PoolCommand& command, Channel* usable) {
  const ExchangePtr& exchange = command.exchange;
  if (command.reader) {
    FIRN_CHECK(!exchange->reader);
    exchange->reader = std::move(command.reader);
    exchange->read_at = context_.now;
    exchange->has_new_data = false;
    timed_readers_ += exchange->outgoing.is_timed ? 1 : 0;
    const Instant due = InstantAfter(context_.now, command.timeout);
    exchange->deadline =
        exchange->is_streaming
            ? due
            : std::max(due, InstantAfter(context_.now, exchange->outgoing.timeout_max));
    exchange->timer =
        deadlines_.emplace(NextCheckOf(*exchange, due, exchange->outgoing.patience), exchange);
  }
  switch (command.kind) {
    case PoolCommand::Kind::kStart: return Start(exchange, usable);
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

void ChannelPool::Start(const ExchangePtr& exchange, Channel* usable) {
  if (is_cancelled_ || IsFlagged(*exchange)) {
    exchange->end = Cancelled();
  } else if (const Result<Channel*> channel =
                 usable != nullptr ? usable : OpenChannelTo(exchange->outgoing)) {
    exchange->channel = *channel;
    return exchange->channel->session().Add(exchange);
  } else {
    exchange->end = Attempt{
        .code = rpc::RpcCode::kUnavailable, .text = channel.error().context, .was_sent = false};
  }
  context_.ready.push_back(exchange);
}

Channel* ChannelPool::FindUsable(const OutgoingRequest& outgoing) {
  Node& node = nodes_[outgoing.endpoint];
  const auto is_usable = [&outgoing](const std::weak_ptr<Channel>& each) {
    const std::shared_ptr<Channel> channel = each.lock();
    return channel && (!outgoing.is_lasting || channel->session().has_free_stream()) &&
           channel->CheckUsable(outgoing.failed_at);
  };
  const std::span<const std::weak_ptr<Channel>> candidates =
      outgoing.is_lasting ? std::span(node.lasting_channels) : std::span(&node.channel, 1);
  const auto found = std::ranges::find_if(candidates, is_usable);
  return found != candidates.end() ? found->lock().get() : nullptr;
}

Result<Channel*> ChannelPool::OpenChannelTo(const OutgoingRequest& outgoing) {
  if (!context_.tls) {
    return Error{ErrorCode::kInvalidArgument,
                 "TLS handshake failed: " + context_.tls.error().context};
  }
  Node& node = nodes_[outgoing.endpoint];
  FIRN_TRY_ASSIGN(Target target, ParseTarget(outgoing.endpoint));
  if (outgoing.failed_at > node.failed_at) {
    node.failed_at = outgoing.failed_at;
    ++node.first_address;
  }
  target.first_address = node.first_address;
  ReloadTls();
  const auto channel = std::make_shared<Channel>(
      context_, target, kConnectTimeout * (1 << node.failed_dials), outgoing.is_lasting);
  std::erase_if(node.lasting_channels, [](const auto& each) { return each.expired(); });
  (outgoing.is_lasting ? node.lasting_channels.emplace_back() : node.channel) = channel;
  channels_.push_back({channel, &node});
  return channel.get();
}

// Amid a renewal, a file may be missing or may not match the others.
void ChannelPool::ReloadTls() {
  Result<TlsOptions> options = reload_tls_ ? reload_tls_() : tls_options_;
  if (!options || *options == tls_options_) {
    return;
  }
  if (Result<TlsConfig> config = MakeTlsConfig(*options)) {
    context_.tls = std::move(config);
    tls_options_ = std::move(*options);
  }
}

void ChannelPool::AdvanceChannels() {
  for (const auto& [channel, node] : channels_) {
    if (!channel->is_finished()) {
      channel->Advance();
    }
    if (channel->session().is_established()) {
      node->failed_dials = 0;
    } else if (channel->is_finished()) {
      node->failed_dials =
          std::min(node->failed_dials + 1,
                   channel->has_slow_handshake() ? kHandshakeDoublingsMax : kConnectDoublingsMax);
    }
  }
  std::erase_if(channels_, [](const OpenChannel& open) { return open.channel->is_finished(); });
}

Instant ChannelPool::NextCheckOf(const Exchange& exchange, Instant due,
                                 std::chrono::milliseconds interval) const {
  return exchange.outgoing.on_overdue ? std::min(due, context_.now + interval) : due;
}

void ChannelPool::ExpireDeadlines() {
  bool has_expired = false;
  for (auto each = deadlines_.begin(); each != deadlines_.end() && each->first <= context_.now;) {
    const ExchangePtr exchange = (each++)->second;
    if (exchange->has_result()) {
      continue;
    }
    const Instant due = UpdateDeadline(*exchange, context_.now);
    if (due > context_.now && !IsGivenUp(*exchange, context_.now)) {
      const Instant next = NextCheckOf(*exchange, due, kOverdueCheckInterval);
      deadlines_.erase(std::exchange(exchange->timer, deadlines_.emplace(next, exchange)));
    } else {
      exchange->channel->TimeOut(*exchange);
      has_expired = true;
    }
  }
  if (has_expired) {
    AdvanceChannels();  // Sends the resets, because this may be the last round for long.
  }
}

bool ChannelPool::CallReaders() {
  bool has_called = false;
  delivering_.swap(context_.ready);
  for (const ExchangePtr& exchange : delivering_) {
    has_called = PassOnResponses(*exchange) || has_called;
    if (exchange->reader && exchange->has_result()) {
      deadlines_.erase(exchange->timer);
      timed_readers_ -= exchange->outgoing.is_timed ? 1 : 0;
      std::exchange(exchange->reader, nullptr)(TakeResult(*exchange));
      has_called = true;
    }
  }
  delivering_.clear();
  return has_called;
}

bool ChannelPool::PassOnResponses(Exchange& exchange) {
  if (exchange.is_streaming || !exchange.outgoing.on_response || !exchange.response.has_message()) {
    return false;
  }
  while (exchange.response.has_message()) {
    exchange.outgoing.on_response(exchange.response.TakeMessage());
  }
  if (!exchange.end) {
    exchange.channel->session().Resume(exchange);
  }
  return true;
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
  if (result.code == rpc::RpcCode::kDeadlineExceeded && !exchange.is_streaming) {
    result.has_begun = exchange.response.has_data();  // A status alone is no partial response.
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
