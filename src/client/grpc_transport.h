// SPDX-License-Identifier: Apache-2.0
//
// gRPC implementations of Transport and Alarms, and the tracking of calls in flight. Channels are
// opened on first use. All callbacks run on gRPC's threads.
#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>

#include "base/mutex.h"
#include "client/options.h"
#include "client/transport.h"

namespace firn::client {

std::shared_ptr<Transport> MakeGrpcTransport(const ClientOptions& options);
std::shared_ptr<Alarms> MakeGrpcAlarms();

// --- Calls in flight.
//
// A gRPC channel must not be destroyed on a gRPC callback thread. Its destructor waits for those
// threads, and a thread that waits for itself goes on to use a freed queue. A call's context
// references its channel, so the transport, whose thread may block, must release the channel last.
// It therefore waits for every CallHold first.

// A transport's calls in flight. Thread-safe.
class CallsInFlight {
 public:
  // Cancels all current and future calls.
  void CancelAll() FIRN_EXCLUDES(mutex_);
  // Blocks until no call is left. All calls must have finished or been cancelled.
  void AwaitNone() FIRN_EXCLUDES(mutex_);

 private:
  friend class CallHold;

  void Enter(grpc::ClientContext& context) FIRN_EXCLUDES(mutex_);
  // Called before the context is destroyed.
  void Forget(grpc::ClientContext& context) FIRN_EXCLUDES(mutex_);
  void Leave() FIRN_EXCLUDES(mutex_);

  Mutex mutex_;
  ConditionVariable left_;
  bool is_cancelled_ FIRN_GUARDED_BY(mutex_) = false;
  std::size_t count_ FIRN_GUARDED_BY(mutex_) = 0;
  std::unordered_set<grpc::ClientContext*> contexts_ FIRN_GUARDED_BY(mutex_);
};

// Owns one call's context and stub, and releases them together.
class CallHold {
 public:
  CallHold(std::shared_ptr<CallsInFlight> calls, std::shared_ptr<grpc::GenericStub> stub);
  ~CallHold();
  CallHold(const CallHold&) = delete;
  CallHold& operator=(const CallHold&) = delete;

  grpc::ClientContext& context() { return *context_; }
  void AddMetadata(const Sending& sending);
  grpc::GenericStub& stub() { return *stub_; }

 private:
  const std::shared_ptr<CallsInFlight> calls_;
  std::optional<grpc::ClientContext> context_;
  std::shared_ptr<grpc::GenericStub> stub_;
};

// Returns the deadline `delay` from now, on gRPC's monotonic clock.
gpr_timespec In(std::chrono::milliseconds delay);

// Converts a finished call's status and trailers.
Attempt AttemptOf(const grpc::Status& status, const grpc::ClientContext& context);
// Returns nullopt if the buffer cannot be read.
std::optional<std::string> BytesOf(const grpc::ByteBuffer& buffer);

}  // namespace firn::client
