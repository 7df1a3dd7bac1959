// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/range_sender.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "base/check.h"
#include "etcd/key_counts.h"
#include "etcd/rpc.pb.h"
#include "etcd/store.h"
#include "etcd/txn.h"
#include "firn/result.h"
#include "replica/replica.h"
#include "rpc/rpc_status.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/kv_conversion.h"
#include "server/etcd/kv_validation.h"
#include "server/etcd/proto_conversion.h"
#include "server/etcd/response_builder.h"

namespace firn::server {
namespace {

rpc::RpcStatus CheckStreamed(const etcdserverpb::RangeRequest& request) {
  if (rpc::RpcStatus status = ValidateRequest(request); !status.ok()) {
    return status;
  }
  const etcd::RangeOptions options = OptionsOf(request);
  if (!options.created.is_open() || !options.modified.is_open()) {
    return {rpc::RpcCode::kUnimplemented, "RangeStream does not support revision filters"};
  }
  if (!options.is_plain() && options.order != etcd::RangeOptions::Order::kNone) {
    return {rpc::RpcCode::kUnimplemented, "RangeStream does not support custom sort orders"};
  }
  return rpc::RpcStatus{};
}

}  // namespace

RangeSender::~RangeSender() {
  if (slot_) {
    service_.streams.Remove(*slot_);
  }
}

void RangeSender::Receive(const etcdserverpb::RangeRequest& request, const Verdict& verdict) {
  if (std::exchange(has_request_, true)) {
    return outbox_->End(kErrNotOneRequest);
  }
  if (!kept_.TryAdd(request.ByteSizeLong())) {
    return outbox_->End(kErrTooManyRequests);
  }
  request_ = request;
  service_.node.FillHeader(header_);
  permitted_at_ = verdict.access.revision();
  if (const rpc::RpcStatus status = CheckStreamed(request_); !status.ok()) {
    return outbox_->End(status);
  }
  if (request_.serializable()) {
    return ScheduleChunk();
  }
  service_.replica.Read([self = shared_from_this()](CommandStatus status) {
    status == CommandStatus::kDone ? self->ScheduleChunk()
                                   : self->outbox_->End(EtcdStatusOf(status));
  });
}

void RangeSender::ReceiveEnd() {
  if (!has_request_) {
    outbox_->End(kErrNotOneRequest);
  }
}

void RangeSender::ScheduleChunk() {
  if (has_left_) {
    return;
  }
  service_.workers.Submit([self = shared_from_this()] { self->SendChunk(); });
}

void RangeSender::SendChunk() {
  const EtcdNow now = service_.replica.etcd();
  if (sent_ == 0) {
    header_.set_revision(static_cast<std::int64_t>(now.state.revision));
    header_.set_raft_term(now.term.value);
  }
  const std::int64_t revision = request_.revision() > 0 ? request_.revision() : header_.revision();
  if (rpc::RpcStatus status = CheckReadable(now, revision); !status.ok()) {
    return outbox_->End(std::move(status));
  }
  etcdserverpb::RangeStreamResponse response;
  etcdserverpb::RangeResponse& chunk = *response.mutable_range_response();
  const Result<etcd::RangeSummary> read = ReadChunk(now, revision, chunk);
  if (!read) {
    const bool raced_with_compaction =
        read.error().code == ErrorCode::kNotFound &&
        service_.replica.etcd().state.compacted != now.state.compacted;
    return raced_with_compaction ? ScheduleChunk() : outbox_->End(StatusOfRead(read.error()));
  }
  const std::optional<rpc::ResponseCharge> admitted = outbox_->Admit(response.ByteSizeLong());
  if (!admitted) {
    return;
  }
  if (read->resume_key.empty()) {
    *chunk.mutable_header() = header_;
    chunk.set_count(sent_ + read->count);
    chunk.set_more(read->has_more);
    outbox_->Put(Encode(response));
    return outbox_->End({});
  }
  if (!slot_) {
    slot_ = service_.streams.Add([outbox = outbox_] { outbox->End(kErrTimeout); });
  }
  if (!slot_) {
    return outbox_->End(kErrTooManyRequests);
  }
  service_.streams.Touch(*slot_);
  sent_ += read->count;
  request_.set_key(read->resume_key);
  outbox_->Put(Encode(response));
  if (outbox_->HasRoom()) {
    ScheduleChunk();
  }
}

rpc::RpcStatus RangeSender::CheckReadable(const EtcdNow& now, std::int64_t revision) {
  if (!service_.availability.is_open()) {
    return kErrStopped;
  }
  if (rpc::RpcStatus status = stream_.Recheck(request_, permitted_at_); !status.ok()) {
    return status;
  }
  return StatusOf(etcd::CheckRevision(static_cast<std::uint64_t>(revision), now.state));
}

Result<etcd::RangeSummary> RangeSender::ReadChunk(const EtcdNow& now, std::int64_t revision,
                                                  etcdserverpb::RangeResponse& chunk) const {
  if (revision == 1) {  // The store is empty.
    return etcd::RangeSummary{};
  }
  FIRN_TRY_ASSIGN(const std::uint64_t sequence, SequenceOfRevision(now, revision, ReadTier::kDisk));
  FIRN_TRY_ASSIGN(const auto rows, ReaderAt(now, sequence, ReadTier::kDisk));
  etcd::RangeOptions options = OptionsOf(request_);
  options.chunk_bytes = kRangeChunkBytes;
  options.limit -= options.limit > 0 ? sent_ : 0;
  const etcd::KeyInterval keys{.key = request_.key(), .end = request_.range_end()};
  options.count = [&] { return now.key_counts->Count(*rows, sequence, keys); };
  return etcd::ReadRange(*rows, keys, options,
                         [&chunk](const etcd::KeyValue& kv) { FillKey(kv, *chunk.add_kvs()); });
}

}  // namespace firn::server
