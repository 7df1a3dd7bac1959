// SPDX-License-Identifier: Apache-2.0
//
// Fills the answers of etcd's KV service: what is shown is read at the moments that the result of a
// command names, or at a revision that the client names.
#pragma once

#include <cstdint>
#include <memory>

#include "etcd/rpc.pb.h"
#include "etcd/service/page_counts.h"
#include "etcd/store.h"
#include "firn/result.h"
#include "replica/etcd_rows.h"
#include "replica/replica.h"

namespace firn::server {

class KvAnswer {
 public:
  enum class Reach : std::uint8_t { kMemory, kDisk };

  // With kMemory, what needs the disk, or would take long, is kBusy.
  // The counts outlive it.
  KvAnswer(EtcdNow now, Reach reach, PageCounts& counts)
      : now_(std::move(now)), reach_(reach), counts_(counts) {}

  // What a client asks to see of the store of now, or of a revision, which was found to exist.
  // kNotFound: it was compacted meanwhile. Fills all but the header.
  Result<void> Show(const etcdserverpb::RangeRequest& request,
                    etcdserverpb::RangeResponse& response);
  // What came of a request that was carried out.
  Result<void> Show(const etcdserverpb::PutRequest& request, const etcd::OperationResult& result,
                    etcdserverpb::PutResponse& response);
  Result<void> Show(const etcdserverpb::DeleteRangeRequest& request,
                    const etcd::OperationResult& result,
                    etcdserverpb::DeleteRangeResponse& response);
  Result<void> Show(const etcdserverpb::TxnRequest& request, const etcd::TxnResult& result,
                    etcdserverpb::TxnResponse& response);

 private:
  // Walks over the results of a transaction.
  struct Progress {
    const etcd::TxnResult& result;
    std::size_t transaction = 0;
    std::size_t operation = 0;
  };
  Result<void> Show(const etcdserverpb::TxnRequest& request, Progress& progress,
                    etcdserverpb::TxnResponse& response);
  Result<void> Show(const etcdserverpb::RequestOp& request, Progress& progress,
                    etcdserverpb::ResponseOp& response);
  Result<void> ShowAt(const etcdserverpb::RangeRequest& request, std::uint64_t sequence,
                      etcdserverpb::RangeResponse& response);
  Result<std::unique_ptr<HistoricalReader>> RowsOf(std::uint64_t sequence) const;
  Result<std::uint64_t> MomentOf(std::int64_t revision) const;

  const EtcdNow now_;
  const Reach reach_;
  PageCounts& counts_;
};

}  // namespace firn::server
