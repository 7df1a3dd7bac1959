// SPDX-License-Identifier: Apache-2.0
//
// Takes the commits of an Exchange, or its fence, through the log as one command.
//
// Only the log gives a commit its outcome (I-R55). A commit that this member refuses is therefore
// left out of the list, and reported once the log has recorded that. Another attempt of the call
// may have reached the log first, through a member or at a time that allowed the commit. If the
// client heard of the refusal all the same, it would send the commit again under a new ID.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "server/firn/database_service.h"
#include "server/firn/pending_write.h"

namespace firn::server {

// A failure of its call is the `commits_failure`. The outcomes go into the call's encoded fields.
class ExchangeCommits final : public PendingWrite {
 public:
  ExchangeCommits(DatabaseService& service, CallContext& call, const v1::ExchangeRequest& request,
                  v1::ExchangeResponse&)
      : call_(call), service_(service), request_(request) {}

  void Start();
  // The status of each outcome, once the call has succeeded.
  const std::vector<rpc::RpcCode>& codes() const { return codes_; }

 private:
  // Returns nullopt if this member refuses the commit.
  std::optional<ValidatedWrite> Prepare(std::size_t index);
  ValidatedWrite PrepareAll();
  void OnOutcome(CallContext& call, const Outcome& outcome) override;
  rpc::RpcStatus StatusOfCommit(std::size_t index, const Outcome& outcome);

  CallContext& call_;
  DatabaseService& service_;
  const v1::ExchangeRequest& request_;
  std::map<std::size_t, std::variant<RpcError, Access::Denial>> refusals_;  // By index.
  std::vector<rpc::RpcCode> codes_;
};

}  // namespace firn::server
