// SPDX-License-Identifier: Apache-2.0
//
// Reads the data of a KV response, at the sequences in a command's result or at the requested
// revision. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "etcd/range.h"
#include "etcd/rpc.pb.h"
#include "etcd/store.h"
#include "firn/result.h"
#include "replica/replica.h"
#include "replica/state/historical_reader.h"
#include "rpc/rpc_status.h"
#include "server/etcd/page_counts.h"
#include "server/service/call_context.h"

namespace firn::server {

enum class ReadTier : std::uint8_t { kMemory, kDisk };

class ResponseBuilder {
 public:
  struct Setup {
    CallContext& call;  // A read fails if this lacks the memory for its response.
    PageCounts& counts;
    ReadTier tier;                            // With kMemory, slow and disk reads fail with kBusy.
    const etcd::TxnResult* result = nullptr;  // Only a range request has none.
  };
  // What `setup` refers to must outlive this object.
  ResponseBuilder(EtcdNow now, const Setup& setup)
      : now_(std::move(now)),
        call_(setup.call),
        tier_(setup.tier),
        counts_(setup.counts),
        result_(setup.result) {}

  // Reads at the current revision or an already validated one, and fills all but the header.
  // Returns kNotFound if the revision has since been compacted.
  Result<void> Build(const etcdserverpb::RangeRequest& request,
                     etcdserverpb::RangeResponse& response);
  // Fill the response to an applied request, consuming its results in order.
  Result<void> Build(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse& response);
  Result<void> Build(const etcdserverpb::DeleteRangeRequest& request,
                     etcdserverpb::DeleteRangeResponse& response);
  Result<void> Build(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response);

 private:
  Result<void> Build(const etcdserverpb::RequestOp& request, etcdserverpb::ResponseOp& response);
  Result<void> BuildAt(const etcdserverpb::RangeRequest& request, std::uint64_t sequence,
                       etcdserverpb::RangeResponse& response);
  Result<std::unique_ptr<HistoricalReader>> RowsOf(std::uint64_t sequence) const;
  // Makes the read reserve memory for what it returns.
  etcd::RangeOptions Reserving(etcd::RangeOptions options);

  const EtcdNow now_;
  CallContext& call_;
  const ReadTier tier_;
  PageCounts& counts_;
  const etcd::TxnResult* const result_;
  std::size_t bytes_ = 0;
  std::size_t next_txn_ = 0;
  std::size_t next_operation_ = 0;
};

// Each returns kNotFound if the revision has been compacted.
Result<std::unique_ptr<HistoricalReader>> ReaderAt(const EtcdNow& now, std::uint64_t sequence,
                                                   ReadTier tier);
// Returns the sequence of the revision's last write, its history row.
Result<std::uint64_t> SequenceOfRevision(const EtcdNow& now, std::int64_t revision, ReadTier tier);

// The status for an error of these reads.
rpc::RpcStatus StatusOfRead(const Error& error);

}  // namespace firn::server
