// SPDX-License-Identifier: Apache-2.0
#include "server/service/relayed_call.h"

#include <algorithm>
#include <utility>

#include "server/member/rpc_error.h"
#include "server/service/relay_envelope.h"

namespace firn::server {

RelayedCall::RelayedCall(Setup setup)
    : CallContext(setup.method),
      setup_(std::move(setup)),
      exchange_(method().row.handler.new_exchange()) {
  SetResponseCost({.free_bytes = rpc::ResponseAccount::kSmallBytes, .copies = 2});
}

RelayedCall::~RelayedCall() { setup_.budget.Release(parsed_bytes_); }

// The member that received the request has counted its fields against the limits.
void RelayedCall::Begin(std::string_view request) {
  constexpr std::size_t kUnmeasuredBytesMax = 1'024;
  if (!exchange_->request().ParseFromArray(request.data(), static_cast<int>(request.size()))) {
    return End(StatusOf(InvalidRequest("malformed relayed request")));
  }
  if (request.size() > kUnmeasuredBytesMax) {
    const std::size_t parsed = exchange_->request().SpaceUsedLong();
    parsed_bytes_ = parsed - std::min(parsed, request.size());
    setup_.budget.Charge(parsed_bytes_);
  }
  Start();
}

void RelayedCall::End(const rpc::RpcStatus& status) {
  response_ = EncodeRelayHead(status);
  if (status.ok()) {
    response_.reserve(response_.size() + encoded_fields().size() +
                      exchange_->response().ByteSizeLong());
    response_ += encoded_fields();
    exchange_->response().AppendToString(&response_);
  }
  std::string().swap(encoded_fields());
  exchange_->DropResponse();
  if (reservation().bytes() > response_.size()) {
    reservation().Resize(response_.size());
  }
  Post([this] {
    std::exchange(setup_.respond, nullptr)(std::move(response_), std::move(reservation()));
  });
}

// The account never waits, so nothing is posted to its mailbox.
const std::shared_ptr<rpc::ResponseAccount>& RelayedCall::account() {
  if (account_ == nullptr) {
    account_ = std::make_shared<rpc::ResponseAccount>(
        setup_.budget.total(), std::make_shared<net::LoopMailbox>(posix::Descriptor()));
  }
  return account_;
}

// The other member may have reserved memory for this call. If calls waited here meanwhile, two
// members could wait for each other.
void RelayedCall::BeginWait(const std::function<void()>&) {
  NoteLimitReached(Limit::kRequestMemory);
  End(StatusOf(NoRequestMemory()));
}

}  // namespace firn::server
