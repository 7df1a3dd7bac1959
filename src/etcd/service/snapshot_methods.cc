// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/snapshot_methods.h"

#include <openssl/evp.h>

#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "etcd/service/snapshot_export.h"
#include "etcd/service/wire_message.h"

namespace firn::server {
namespace {

constexpr std::size_t kPartBytes = std::size_t{32} << 10;  // As etcd sends it.

class Sha256 {
 public:
  Sha256() { EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr); }
  void Add(std::string_view bytes) { EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()); }
  std::string Take() {
    std::string sum(static_cast<std::size_t>(EVP_MD_size(EVP_sha256())), '\0');
    EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(sum.data()), nullptr);
    return sum;
  }

 private:
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context_{EVP_MD_CTX_new(),
                                                                    EVP_MD_CTX_free};
};

// Writes the file beside the data, since its head is known last, and sends it as fast as it is
// taken.
class SnapshotSender final : public StreamHandler,
                             public std::enable_shared_from_this<SnapshotSender> {
 public:
  SnapshotSender(const EtcdNode& node, std::shared_ptr<Outbox> outbox)
      : node_(node), outbox_(std::move(outbox)) {}
  ~SnapshotSender() override {
    if (!path_.empty()) {
      static_cast<void>(files_->Delete(path_));
    }
  }

  void Receive(const google::protobuf::Message&, const Access&) override {
    if (std::exchange(has_begun_, true)) {
      return outbox_->End({RpcCode::kInvalidArgument, "one request for each snapshot"});
    }
    node_.node.copying.Post([own = shared_from_this()] {
      if (const Result<void> written = own->WriteFile(); !written) {
        return own->outbox_->End(EtcdStatusOf(written.error()));
      }
      own->SendSome();
    });
  }
  void HasRoomAgain() override {
    node_.node.copying.Post([own = shared_from_this()] { own->SendSome(); });
  }
  void Leave() override { has_left_ = true; }

 private:
  Result<void> WriteFile() {
    FIRN_TRY_ASSIGN(const HeldStore store, HoldStore(node_.node.replica));
    now_ = store.now;
    files_ = now_.engine->files();
    const std::string path = JoinPath(
        node_.snapshot_directory, std::string(kSnapshotPrefix) +
                                      std::to_string(static_cast<std::uint64_t>(node_.ids.Next())));
    FIRN_TRY_ASSIGN(const std::unique_ptr<AppendableFile> file, files_->CreateAppendable(path));
    path_ = path;
    FIRN_TRY_ASSIGN(head_, ExportSnapshot(store, [this, &file](std::string_view bytes) {
                      return has_left_ ? Result<void>(Error{ErrorCode::kClosed, "nobody listens"})
                                       : file->Append(bytes);
                    }));
    FIRN_TRY(file->Close());
    FIRN_TRY_ASSIGN(file_, files_->OpenReadable(path_));
    FIRN_TRY_ASSIGN(file_bytes_, file_->Size());
    return {};
  }

  Result<std::string> Read(std::uint64_t offset) const {
    if (offset < head_.size()) {
      return head_.substr(offset, kPartBytes);
    }
    std::string part(kPartBytes, '\0');
    FIRN_TRY_ASSIGN(const std::size_t size, file_->Read(offset - head_.size(), part));
    part.resize(size);
    return part;
  }

  void Send(const std::string& part, std::uint64_t remaining) {
    etcdserverpb::SnapshotResponse response;
    node_.Fill(*response.mutable_header(), now_.state.revision);
    response.set_remaining_bytes(remaining);
    response.set_blob(part);
    outbox_->Put(Encode(response));
  }

  void SendSome() {
    const std::uint64_t bytes = head_.size() + file_bytes_;
    while (file_ != nullptr && !has_left_ && outbox_->HasRoom()) {
      const Result<std::string> part = Read(offset_);
      if (!part) {
        return outbox_->End(EtcdStatusOf(part.error()));
      }
      if (part->empty()) {
        Send(sum_.Take(), 0);
        file_.reset();
        return outbox_->End(RpcStatus{});
      }
      sum_.Add(*part);
      offset_ += part->size();
      Send(*part, bytes - offset_);
    }
  }

  const EtcdNode& node_;
  const std::shared_ptr<Outbox> outbox_;
  bool has_begun_ = false;
  std::atomic<bool> has_left_{false};
  // Of the task that copies.
  EtcdNow now_;
  std::shared_ptr<FileSystem> files_;
  std::string path_;
  std::string head_;
  std::unique_ptr<ReadableFile> file_;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t offset_ = 0;
  Sha256 sum_;
};

// What `firn etcd import` sends.
bool IsOfImport(const etcd::Command& command) {
  return std::holds_alternative<etcd::Import>(command) ||
         std::holds_alternative<etcd::Grant>(command) ||
         std::holds_alternative<etcd::ChangeAuth>(command);
}

}  // namespace

std::shared_ptr<StreamHandler> SendSnapshot(const EtcdNode& node, const Credentials&,
                                            std::shared_ptr<Outbox> outbox) {
  return std::make_shared<SnapshotSender>(node, std::move(outbox));
}

void AnswerImport(const EtcdNode& node, CallContext& exchange, const v1::ImportRequest& request,
                  v1::ImportResponse& response) {
  const Result<etcd::Request> decoded = etcd::DecodeRequest(request.command());
  if (!decoded || !IsOfImport(decoded->command)) {
    return exchange.End(
        {RpcCode::kInvalidArgument, "this is no part of an import: use `firn etcd import`"});
  }
  Submit(node, exchange, decoded->command, [&exchange, &response](const EtcdOutcome& outcome) {
    if (outcome.status.ok() && outcome.result.refusal != etcd::TxnError::kNone) {
      response.set_refusal(StatusOf(outcome.result.refusal).message);
    }
    exchange.End(outcome.status);
  });
}

}  // namespace firn::server
