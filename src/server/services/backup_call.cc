// SPDX-License-Identifier: Apache-2.0
#include "server/services/backup_call.h"

#include <utility>

#include "firn/v1/storage.pb.h"

namespace firn::server {
namespace {

constexpr std::uint64_t kBackupRetryMs = 10'000;

}  // namespace

void BackupCall::Begin() {
  if (!node_.availability.is_open()) {
    return Refuse(node_.availability.WhyClosed());
  }
  if (!BeWatchedBy(node_.backups)) {
    return Refuse(Overloaded("too many backups are taken from this node", kBackupRetryMs));
  }
  node_.replica.Read([this](CommandStatus status) {
    status_ = status;
    node_.copying.Post([this] { Accept(); });
  });
}

// A response without a part: memtables may have to be written before there is one, and the caller
// is to know that it has found its node.
void BackupCall::Accept() {
  if (HasAccessChanged()) {
    return AdmitAgain([this] { node_.copying.Post([this] { Accept(); }); });
  }
  if (status_ == CommandStatus::kDone) {
    Send(response_);
  } else {
    Refuse(RpcErrorOf(status_, RequestKind::kRead, LeaderOf(node_.replica)));
  }
}

// A node that is told to stop does not wait for hours until a backup is complete.
void BackupCall::GoOn() {
  if (node_.availability.is_open()) {
    node_.copying.Post([this] { ReadPart(); });
  } else {
    Refuse(node_.availability.WhyClosed());
  }
}

void BackupCall::ReadPart() {
  if (source_ == nullptr) {
    Result<std::unique_ptr<BackupSource>> source = node_.replica.BeginBackup();
    if (!source) {
      return Refuse(RpcErrorOf(source.error()));
    }
    source_ = *std::move(source);
  }
  Result<std::string> part = source_->Next();
  if (!part) {
    return Refuse(RpcErrorOf(part.error()));
  }
  if (part->empty()) {
    return Succeed();
  }
  response_.set_part(*std::move(part));
  Send(response_);
}

}  // namespace firn::server
