// SPDX-License-Identifier: Apache-2.0
//
// All channels and exchanges of one client. It assigns exchanges to channels, enforces their
// deadlines and calls their readers. Not thread-safe: only the polling thread uses it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "client/calls/options.h"
#include "client/http2/channel.h"

namespace firn::client::http2 {

// A request from any thread to the polling thread.
struct PoolCommand {
  enum class Kind : std::uint8_t { kStart, kRead, kAbandon, kCancelFlagged, kCancelAll };

  Kind kind;
  ExchangePtr exchange{};
  // Receives the exchange's next result within the timeout. Optional for kStart.
  std::function<void(Attempt)> reader{};
  std::chrono::milliseconds timeout{0};
};

class ChannelPool {
 public:
  ChannelPool(const ClientOptions& options, const Clock& clock, Resolver resolver);

  enum class Round : std::uint8_t {
    kCaller,      // It waits even without an exchange.
    kBackground,  // It waits only for exchanges.
    // It leaves the commands from the first one that needs a new connection, because that may read
    // and parse certificates.
    kEventLoop,
  };
  // Runs and removes the commands, polls once, and calls readers. The poller must have been reset.
  // It does not wait if it has called a reader. Returns true if a signal ended the wait.
  bool RunRound(std::vector<PoolCommand>& commands, Round round);

  bool is_connecting() const;
  // Between rounds, lets the watcher wait for the sockets. Returns false if that would not do.
  bool LeaveTo(SocketWatcher& watcher, const std::weak_ptr<SocketWatcher::Owner>& owner) const;

  std::size_t exchange_count() const;
  bool has_readers() const { return !deadlines_.empty(); }
  Poller& poller() const { return *context_.poller; }  // Thread-safe.
  // Thread-safe.
  std::uint64_t transfer_steps() const { return context_.transfer_steps; }

 private:
  struct Node {
    std::weak_ptr<Channel> channel;
    std::vector<std::weak_ptr<Channel>> lasting_channels;
    int failed_dials = 0;                // Since the last success.
    std::size_t first_address = 0;       // See Target.
    Instant failed_at = Instant::min();  // The failure that has last advanced it.
  };
  struct OpenChannel {
    std::shared_ptr<Channel> channel;
    Node* node;
  };

  // `usable` is the result of FindUsable for a kStart.
  void Run(PoolCommand& command, Channel* usable);
  void Start(const ExchangePtr& exchange, Channel* usable);
  Channel* FindUsable(const OutgoingRequest& outgoing);
  Result<Channel*> OpenChannelTo(const OutgoingRequest& outgoing);
  void ReloadTls();
  Instant NextCheckOf(const Exchange& exchange, Instant due,
                      std::chrono::milliseconds interval) const;
  void ExpireDeadlines();
  void AdvanceChannels();
  // Returns whether it called any.
  bool CallReaders();
  static bool PassOnResponses(Exchange& exchange);
  Attempt TakeResult(Exchange& exchange) const;

  const Clock& clock_;
  const std::function<Result<TlsOptions>()> reload_tls_;
  TlsOptions tls_options_;
  ChannelContext context_;
  std::map<std::string, Node> nodes_;
  std::vector<OpenChannel> channels_;
  Deadlines deadlines_;  // Lists each exchange that has a reader.
  int timed_readers_ = 0;
  ReadyList delivering_;
  bool is_cancelled_ = false;
};

}  // namespace firn::client::http2
