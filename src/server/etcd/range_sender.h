// SPDX-License-Identifier: Apache-2.0
//
// Serves RangeStream: sends a range at one revision, in chunks; the last has the header, `count`
// and `more`. One worker task reads each chunk, and only while the outbox has room. Nothing is
// pinned between chunks, so a slow client cannot hold back compaction.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "etcd/range.h"
#include "etcd/rpc.pb.h"
#include "rpc/standing_charge.h"
#include "server/etcd/kv_service.h"
#include "server/service/stream_handler.h"

namespace firn::server {

class RangeSender final : public TypedStream<EtcdKvService, etcdserverpb::RangeRequest,
                                             etcdserverpb::RangeStreamResponse>,
                          public std::enable_shared_from_this<RangeSender> {
 public:
  using TypedStream::TypedStream;
  ~RangeSender() override;
  void Receive(const etcdserverpb::RangeRequest& request, const Verdict& verdict) override;
  void ReceiveEnd() override;
  void HasRoomAgain() override { ScheduleChunk(); }
  void Leave() override { has_left_ = true; }

 private:
  static constexpr std::size_t kRangeChunkBytes = std::size_t{256} << 10;

  void ScheduleChunk();
  void SendChunk();
  rpc::RpcStatus CheckReadable(const EtcdNow& now, std::int64_t revision);
  Result<etcd::RangeSummary> ReadChunk(const EtcdNow& now, std::int64_t revision,
                                       etcdserverpb::RangeResponse& chunk) const;

  rpc::StandingCharge kept_{outbox_->budget()};
  bool has_request_ = false;
  std::atomic<bool> has_left_{false};
  // Owned by the current chunk's task.
  etcdserverpb::RangeRequest request_;  // Its key advances with each chunk.
  etcdserverpb::ResponseHeader header_;
  std::uint64_t permitted_at_ = 0;     // Auth revision of the last check.
  std::int64_t sent_ = 0;              // Keys.
  std::optional<std::uint64_t> slot_;  // A stream of several chunks counts as an open scan.
};

}  // namespace firn::server
