// SPDX-License-Identifier: Apache-2.0
//
// Passes the requests of a stream to its handler, in their order, each once the caller was found to
// be permitted to make it. Thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>

#include "base/mutex.h"
#include "server/services/access_guard.h"
#include "server/services/exchange.h"

namespace firn::server {

// Answers the requests of a stream by an outbox. One call at a time, from several threads.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  virtual void Receive(const google::protobuf::Message& request, const Access& access) = 0;
  // False: the stream ends with this status.
  virtual bool ReceiveRefused(const RpcStatus&) { return false; }
  // The client says no more, but listens.
  virtual void ReceiveEnd() {}
  // The client is gone. Nothing is called after it.
  virtual void Leave() {}
  // Any time, any thread.
  virtual void HasRoomAgain() {}
};

class GuardedStream final : public RequestListener,
                            public TaskRunner,
                            public std::enable_shared_from_this<GuardedStream> {
 public:
  struct Setup {
    const AccessGuard& guard;
    WorkerPool& workers;
    Method method;
    Credentials credentials;
    std::shared_ptr<Outbox> outbox;
    std::shared_ptr<StreamHandler> handler;
  };
  explicit GuardedStream(Setup setup) : setup_(std::move(setup)) {}

  void Receive(const google::protobuf::Message& request) override FIRN_EXCLUDES(mutex_);
  void ReceiveEnd() override FIRN_EXCLUDES(mutex_);
  void Leave() override FIRN_EXCLUDES(mutex_);
  void HasRoomAgain() override { setup_.handler->HasRoomAgain(); }
  void Post(std::function<void()> task) override { setup_.workers.Post(std::move(task)); }

 private:
  // Requests that wait for the one before; a client that sends more is ended.
  static constexpr std::size_t kWaitingMax = 1'000;

  void CheckFirst() FIRN_EXCLUDES(mutex_);
  bool PassFirst(const AccessGuard::Verdict& verdict) FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  Mutex mutex_;
  // The first is being checked.
  std::deque<std::unique_ptr<google::protobuf::Message>> waiting_ FIRN_GUARDED_BY(mutex_);
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;
  bool has_left_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
