// SPDX-License-Identifier: Apache-2.0
//
// Authorizes each request of a stream and passes it to the handler, in order. One quorum read
// serves all requests that were waiting when it began. A full queue stops the transport, which
// slows the client by flow control. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "net/worker_pool.h"
#include "server/access/access_guard.h"
#include "server/service/call_context.h"

namespace firn::server {

// Responds to a stream's requests through an Outbox. Calls are serialized but may change threads.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  virtual void Receive(const google::protobuf::Message& request, const Access& access) = 0;
  // A busy handler gets no more requests. Once it is ready again, it must wake the outbox's sender.
  virtual bool IsBusy() const { return false; }
  // Return false to end the stream with this status.
  virtual bool ReceiveRefused(const RpcStatus&) { return false; }
  // The client has half-closed.
  virtual void ReceiveEnd() {}
  // The client has disconnected. This is the last call.
  virtual void Leave() {}
  // May be called at any time, from any thread.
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

  void Receive(std::unique_ptr<google::protobuf::Message> request, std::size_t bytes) override
      FIRN_EXCLUDES(mutex_);
  Queue Advance() override FIRN_EXCLUDES(mutex_);
  bool IsAdmitted() const override FIRN_EXCLUDES(mutex_);
  void ReceiveEnd() override FIRN_EXCLUDES(mutex_);
  void Leave() override FIRN_EXCLUDES(mutex_);
  void HasRoomAgain() override { setup_.handler->HasRoomAgain(); }
  void Post(std::function<void()> task) override { setup_.workers.Post(std::move(task)); }

 private:
  struct Waiting {
    std::unique_ptr<google::protobuf::Message> request;
    std::size_t bytes = 0;
  };

  bool BeginBatch() FIRN_EXCLUDES(mutex_);
  AccessGuard::Question FirstQuestion() const FIRN_EXCLUDES(mutex_);
  bool PassFirst(const AccessGuard::Verdict& verdict, bool may_continue) FIRN_EXCLUDES(mutex_);
  void ContinueBatch() FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  mutable Mutex mutex_;
  std::deque<Waiting> waiting_ FIRN_GUARDED_BY(mutex_);
  std::size_t waiting_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  // The batch is the first requests, which are being checked.
  std::size_t batch_size_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_admitted_ FIRN_GUARDED_BY(mutex_) = false;
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;
  bool has_left_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
