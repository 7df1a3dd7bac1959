// SPDX-License-Identifier: Apache-2.0
//
// One call of KVService.OpenSession. The session gets an id that no other cluster issues (I-S17).
#pragma once

#include <cstdint>

#include "firn/v1/kv.pb.h"
#include "server/firn/key_service.h"
#include "server/firn/pending_write.h"

namespace firn::server {

class OpenSessionCall final : public PendingWrite {
 public:
  OpenSessionCall(const KeyService& service, CallContext& call,
                  const v1::OpenSessionRequest& request, v1::OpenSessionResponse& response)
      : call_(call), service_(service), request_(request), response_(response) {}

  void Start();

 private:
  void OnOutcome(CallContext& call, const Outcome& outcome) override;

  CallContext& call_;
  const KeyService& service_;
  const v1::OpenSessionRequest& request_;
  v1::OpenSessionResponse& response_;
  std::uint64_t offset_ = 0;
};

}  // namespace firn::server
