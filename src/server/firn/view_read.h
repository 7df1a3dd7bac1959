// SPDX-License-Identifier: Apache-2.0
//
// Builds the response of a unary call from one StoreView. It waits until the store is fresh enough,
// reads again if it has met an expired key (I-R46), and restarts the call if the permissions have
// changed or the response needs more memory. It is part of the call, and one task at a time uses
// it.
//
// Opening a view takes locks that all reads share. So a few cached keys that have no expiry are
// read from the latest state without one.
#pragma once

#include <cstddef>
#include <optional>

#include "db/read/cached_reads.h"
#include "firn/v1/kv.pb.h"
#include "server/firn/key_service.h"
#include "server/firn/scan_pins.h"
#include "server/firn/snapshot_reads.h"
#include "server/service/call_context.h"

namespace firn::server {

// Calls `reply` once the store is fresh enough. `is_fresh`: authorization has already ensured that.
void AwaitFreshness(Replica& replica, bool is_fresh, const v1::Consistency& consistency,
                    const ReadCallback& reply);

class ViewRead {
 public:
  ViewRead(const KeyService& service, CallContext& call, google::protobuf::Message& response)
      : service_(service), call_(call), response_(response) {}
  virtual ~ViewRead() = default;
  ViewRead(const ViewRead&) = delete;
  ViewRead& operator=(const ViewRead&) = delete;

  // Call these on the call's loop. Each leads to Finish or Fail, or ends or restarts the call.
  void ReadCurrent(const v1::Consistency& consistency, bool is_fresh);
  void ReadPinned(const PinnedState& state);

 protected:
  CallContext& call() const { return call_; }
  ReadLimits read_limits() const {
    return {service_.limits, [this](std::size_t bytes) { return call_.Reserve(bytes); }};
  }

 private:
  // These three fill the empty response, and may run several times. The first two run on the call's
  // loop if MayBeInMemory, and may leave the read to a later one. The third runs on a worker.
  virtual CachedReads::Outcome ReadWithoutView() { return CachedReads::Outcome::kNeedsSnapshot; }
  virtual bool ReadInMemory(const StoreView&) { return false; }
  virtual std::optional<RpcError> Read(const StoreView& view) = 0;
  virtual bool MayBeInMemory() const { return false; }
  // These run on any thread.
  virtual void Finish(const PinnedState&) { call_.End({}); }
  virtual void FinishWithoutView() { call_.End({}); }
  virtual void Fail(const rpc::RpcStatus& status) { call_.End(status); }

  void StartOnLoop(CommandStatus status);
  void StartOnWorker(CommandStatus status);
  void ClearResponse();
  void ReadOnLoop(const StoreView& view);
  void ReadOnWorker(const StoreView& view);
  bool MayProceed(CommandStatus status);
  void Conclude(const StoreView& view, UnixTime time, const std::optional<RpcError>& error);

  const KeyService& service_;
  CallContext& call_;
  google::protobuf::Message& response_;
  Replica::ViewUse use_ = Replica::ViewUse::kFirstRead;
};

}  // namespace firn::server
