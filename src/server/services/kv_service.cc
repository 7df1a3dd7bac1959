// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads wait for the replica, which answers them in groups from its own task: that only
// hands them to their loop. A read that is in memory is done there, too; one that needs the disk
// goes to a worker first.
#include "server/services/kv_service.h"

#include <utility>

#include "firn/v1/kv.pb.h"
#include "server/services/scan_calls.h"
#include "server/services/write_validation.h"

namespace firn::server {
namespace {

template <typename Request, typename Response>
class WriteCall final : public TypedCall<Request, Response> {
 public:
  using TypedCall<Request, Response>::TypedCall;

 private:
  void Begin() override {
    if (this->IsClosed()) {
      return this->Refuse(this->node_.availability.WhyClosed());
    }
    WriteOrError validated = Validate(this->request_, this->node_.limits);
    if (const auto* refusal = std::get_if<RpcError>(&validated)) {
      return this->Refuse(*refusal);
    }
    write_ = std::move(std::get<ValidatedWrite>(validated));
    const Access& access = this->access();
    const Author author{.user = access.user(), .auth_revision = access.revision()};
    this->node_.replica.Submit(write_.AsCommand(author), this->MayForward(),
                               [this](const CommandReply& reply) {
                                 reply_ = reply;
                                 this->Post([this] { Complete(); });
                               });
  }

  void Complete() {
    if (reply_.status == CommandStatus::kDone &&
        reply_.outcome.code == Outcome::Code::kAuthChanged) {
      return this->Restart();
    }
    if (reply_.status != CommandStatus::kDone) {
      return this->Refuse(reply_.status, RequestKind::kWrite);
    }
    this->Conclude(Answer(reply_.outcome, this->response_));
  }

  ValidatedWrite write_;
  CommandReply reply_;
};

class GetCall final : public TypedCall<v1::GetRequest, v1::GetResponse> {
 public:
  using TypedCall::TypedCall;

 private:
  void Begin() override {
    if (IsClosed()) {
      return Refuse(node_.availability.WhyClosed());
    }
    if (const auto refusal = CheckKey(request_.key(), node_.limits)) {
      return Refuse(*refusal);
    }
    if (is_fresh()) {
      status_ = CommandStatus::kDone;
      return ReadInMemory();
    }
    AwaitFreshness(node_.replica, request_.consistency(), [this](CommandStatus status) {
      status_ = status;
      Post([this] { ReadInMemory(); });
    });
  }

  void ReadInMemory() {
    if (IsAbandoned()) {
      return Refuse(Cancelled());
    }
    if (status_ != CommandStatus::kDone) {
      return Refuse(status_, RequestKind::kRead);
    }
    const Result<std::optional<TracedRead>> read =
        node_.replica.engine()->GetInMemory(request_.key());
    if (!read) {
      return Refuse(RpcErrorOf(read.error()));
    }
    if (!*read) {
      return PostRead(node_.workers, [this] { ReadFromDisk(); });
    }
    Show(**read);
  }

  void ReadFromDisk() {
    const Result<TracedRead> read = node_.replica.engine()->Get(request_.key(), {});
    if (!read) {
      return Refuse(RpcErrorOf(read.error()));
    }
    Show(*read);
  }

  void Show(const TracedRead& read) {
    if (NeedsRestart()) {
      return Post([this] { Restart(); });
    }
    if (read.value) {
      response_.set_found(true);
      response_.set_value(*read.value);
      response_.set_revision(read.sequence.value);
    }
    Succeed();
  }

  CommandStatus status_ = CommandStatus::kStopped;
};

}  // namespace

void AddKvService(MethodMap& methods, const ServiceContext& node) {
  AddMethod<GetCall>(methods, node, Method::kGet);
  AddMethod<WriteCall<v1::PutRequest, v1::PutResponse>>(methods, node, Method::kPut);
  AddMethod<WriteCall<v1::DeleteRequest, v1::DeleteResponse>>(methods, node, Method::kDelete);
  AddMethod<WriteCall<v1::BatchWriteRequest, v1::BatchWriteResponse>>(methods, node,
                                                                      Method::kBatchWrite);
  AddMethod<WriteCall<v1::CompareAndSetRequest, v1::CompareAndSetResponse>>(methods, node,
                                                                            Method::kCompareAndSet);
  AddMethod<WriteCall<v1::OpenSessionRequest, v1::OpenSessionResponse>>(methods, node,
                                                                        Method::kOpenSession);
  AddMethod<WriteCall<v1::CloseSessionRequest, v1::CloseSessionResponse>>(methods, node,
                                                                          Method::kCloseSession);
  AddMethod<ScanCall>(methods, node, Method::kScan);
  AddMethod<ScanStreamCall>(methods, node, Method::kScanStream);
}

}  // namespace firn::server
