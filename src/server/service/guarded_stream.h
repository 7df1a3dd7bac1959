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
#include "server/access/access_guard.h"
#include "server/access/task_runner.h"
#include "server/service/incoming_call.h"
#include "server/service/outbox.h"
#include "server/service/stream_handler.h"

namespace firn::server {

class GuardedStream final : public TaskRunner, public std::enable_shared_from_this<GuardedStream> {
 public:
  // Creates the method's handler. Returns null if the stream's filter has ended the outbox instead.
  // `owner` is StreamContext::call.
  static std::shared_ptr<GuardedStream> Open(
      const IncomingCall& call, const std::shared_ptr<Outbox>& outbox,
      std::shared_ptr<const rpc::ServerCall> owner = nullptr);
  explicit GuardedStream(StreamContext stream)
      : stream_(std::move(stream)), handler_(stream_.method.row.handler.new_stream(stream_)) {}

  // `bytes` is the memory that the request takes.
  void Receive(std::unique_ptr<google::protobuf::Message> request, std::size_t bytes)
      FIRN_EXCLUDES(mutex_);

  struct Queue {
    std::size_t bytes = 0;  // The memory of the requests that wait.
    bool is_full = false;   // The transport must deliver no more until the outbox wakes it.
  };
  // Starts on the requests that wait. The transport calls this after each Receive, and after it has
  // taken messages from the outbox or found none.
  Queue Advance() FIRN_EXCLUDES(mutex_);
  // Whether a request has passed a check with auth enabled.
  bool IsAdmitted() const FIRN_EXCLUDES(mutex_);
  // The client has half-closed.
  void ReceiveEnd() FIRN_EXCLUDES(mutex_);
  // The client has disconnected. This is the last call.
  void Leave() FIRN_EXCLUDES(mutex_);
  void HasRoomAgain() { handler_->HasRoomAgain(); }

 private:
  struct Waiting {
    std::unique_ptr<google::protobuf::Message> request;
    std::size_t bytes = 0;
  };

  // Only checks use this, so the method has a guard.
  void Post(std::function<void()> task) override {
    stream_.method.guard->workers().Submit(std::move(task));
  }
  bool BeginBatch() FIRN_EXCLUDES(mutex_);
  void CheckBatch() FIRN_EXCLUDES(mutex_);
  AccessGuard::Question FirstQuestion() const FIRN_EXCLUDES(mutex_);
  bool PassFirst(const Verdict& verdict, bool may_continue) FIRN_EXCLUDES(mutex_);
  void ContinueBatch() FIRN_EXCLUDES(mutex_);

  const StreamContext stream_;
  const std::shared_ptr<StreamHandler> handler_;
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
