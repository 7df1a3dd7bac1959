// SPDX-License-Identifier: Apache-2.0
//
// One call of DatabaseService.Read: renewals, then the hold, the queries, the changes and the
// releases.
#pragma once

#include <memory>
#include <optional>

#include "server/firn/database_service.h"
#include "server/firn/database_validation.h"
#include "server/firn/hold_request.h"
#include "server/firn/read_encoder.h"
#include "server/firn/view_read.h"

namespace firn::server {

class ReadCall final : public ViewRead {
 public:
  ReadCall(DatabaseService& service, CallContext& call, const v1::ReadRequest& request,
           v1::ReadResponse& response)
      : ViewRead(service, call, response),
        service_(service),
        request_(request),
        response_(response) {}

  void Start();

 private:
  bool MayBeInMemory() const override { return has_few_keys_; }
  CachedReads::Outcome ReadWithoutView() override;
  bool ReadInMemory(const StoreView& view) override;
  std::optional<RpcError> Read(const StoreView& view) override;
  void Finish(const PinnedState& state) override;
  void FinishWithoutView() override;
  void Fail(const rpc::RpcStatus& status) override;
  void ReadAtOwner(const RpcError& refusal);
  CachedReads::Outcome ReadCached(const Engine& engine, const Snapshot* snapshot);
  ReadEncoder NewEncoder(UnixTime wall_offset) const;
  bool OpensSnapshot() const;
  void ReleaseAndEnd(const rpc::RpcStatus& status);

  DatabaseService& service_;
  const v1::ReadRequest& request_;
  v1::ReadResponse& response_;
  ReadPlan plan_;
  bool has_few_keys_ = false;
  bool has_rest_ = false;
  std::unique_ptr<HoldRequest> hold_;  // Null without held spans.
};

}  // namespace firn::server
