// SPDX-License-Identifier: Apache-2.0
#include "client/http2/http2_transport.h"

#include <memory>
#include <utility>

#include "base/random.h"
#include "client/http2/poll_loop.h"

namespace firn::client {
namespace {

using http2::PoolCommand;

class Http2Stream final : public ResponseStream {
 public:
  Http2Stream(std::shared_ptr<http2::PollLoop> loop, http2::ExchangePtr exchange)
      : loop_(std::move(loop)), exchange_(std::move(exchange)) {
    loop_->Post({PoolCommand::Kind::kStart, exchange_});
  }
  ~Http2Stream() override { loop_->Post({PoolCommand::Kind::kAbandon, exchange_}); }

  void Read(std::chrono::milliseconds timeout, std::function<void(Attempt)> done) override {
    loop_->Post({PoolCommand::Kind::kRead, exchange_, std::move(done), timeout});
  }

 private:
  const std::shared_ptr<http2::PollLoop> loop_;
  const http2::ExchangePtr exchange_;
};

class Http2Transport final : public Transport,
                             public Alarms,
                             public SocketWatcher::Owner,
                             public std::enable_shared_from_this<Http2Transport> {
 public:
  explicit Http2Transport(std::shared_ptr<http2::PollLoop> loop) : loop_(std::move(loop)) {}
  ~Http2Transport() override { loop_->Stop(); }

  void Send(OutgoingRequest outgoing, std::function<void(Attempt)> done) override {
    const std::chrono::milliseconds timeout = outgoing.timeout;
    loop_->Post({PoolCommand::Kind::kStart,
                 std::make_shared<http2::Exchange>(std::move(outgoing), false), std::move(done),
                 timeout});
  }
  // The stream keeps this transport alive, and thus the loop running.
  std::unique_ptr<ResponseStream> Open(OutgoingRequest outgoing) override {
    return std::make_unique<Http2Stream>(
        std::shared_ptr<http2::PollLoop>(shared_from_this(), loop_.get()),
        std::make_shared<http2::Exchange>(std::move(outgoing), true));
  }
  void WhenIdle(std::function<void()> task) override { loop_->WhenIdle(std::move(task)); }
  void CancelAll() override { loop_->CancelAll(); }
  void Cancel(CancelFlag& flag) override {
    flag = true;
    loop_->Post({PoolCommand::Kind::kCancelFlagged});
  }
  bool Await(Waiter& waiter, const std::function<void()>& start,
             InterruptCheck is_interrupted) override {
    return loop_->Await(waiter, start, is_interrupted);
  }
  void PollOnce(const std::function<void()>& start,
                const std::shared_ptr<SocketWatcher>& watcher) override {
    loop_->PollOnce(start, watcher, weak_from_this());
  }
  void OnSocketReady(const std::shared_ptr<SocketWatcher>& watcher) override {
    PollOnce([] {}, watcher);
  }
  std::uint64_t transfer_steps() const override { return loop_->transfer_steps(); }
  void Notify(Waiter& waiter) override { loop_->Notify(waiter); }
  void After(std::chrono::milliseconds delay, std::function<void()> wake) override {
    loop_->After(delay, std::move(wake));
  }

 private:
  const std::shared_ptr<http2::PollLoop> loop_;  // Shared with the background thread.
};

}  // namespace

Dependencies MakeHttp2Dependencies(const ClientOptions& options) {
  return MakeHttp2Dependencies(options, std::make_shared<MonotonicClock>(),
                               http2::ResolveWithSystem);
}

Dependencies MakeHttp2Dependencies(const ClientOptions& options,
                                   const std::shared_ptr<const Clock>& clock,
                                   http2::Resolver resolver) {
  const auto transport = std::make_shared<Http2Transport>(
      std::make_shared<http2::PollLoop>(options, clock, std::move(resolver)));
  return {.transport = transport, .alarms = transport, .clock = clock, .seed = EntropySeed()};
}

Attempt SendAndWait(Transport& transport, OutgoingRequest outgoing) {
  Waiter waiter;
  Attempt result;
  const auto done = [&](Attempt attempt) {
    result = std::move(attempt);
    transport.Notify(waiter);
  };
  transport.Await(waiter, [&] { transport.Send(std::move(outgoing), done); }, nullptr);
  return result;
}

}  // namespace firn::client
