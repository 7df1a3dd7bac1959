// SPDX-License-Identifier: Apache-2.0
//
// Keeps the validation of a large batch or commit off the event loop (I-S3).
#pragma once

#include <memory>
#include <utility>

#include "rpc/deferred_list.h"
#include "server/firn/key_service.h"
#include "server/firn/write_validation.h"

namespace firn::server {

// Passes the result of `validate` to `then`, on the call's loop. If the request has a deferred
// list, `validate` runs on a worker.
template <typename Validator, typename Then>
void ValidateThen(const KeyService& service, CallContext& call,
                  const google::protobuf::Message& request, const Validator& validate,
                  const Then& then) {
  if (rpc::DeferredElements(request).empty()) [[likely]] {
    return then(validate());
  }
  service.workers.Submit([&call, validate, then] {
    call.Post(
        [then, write = std::make_shared<WriteOrError>(validate())] { then(std::move(*write)); });
  });
}

}  // namespace firn::server
