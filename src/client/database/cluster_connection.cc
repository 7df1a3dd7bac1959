// SPDX-License-Identifier: Apache-2.0
#include "client/database/cluster_connection.h"

#include <atomic>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "base/write_id.h"
#include "client/database/call_specs.h"
#include "client/database/change_follower.h"
#include "client/database/data_calls.h"
#include "client/database/errors.h"
#include "client/database/requests.h"
#include "client/database/responses.h"

namespace firn::client {
namespace {

bool HasOptions(const DecodedKeyspace& keyspace, const KeyspaceOptions& options) {
  return (!options.compression || options.compression == keyspace.compression) &&
         (!options.expire_after ||
          std::cmp_equal(options.expire_after->count(), keyspace.expire_after_ms));
}

class ClusterConnection final : public remote::Connection {
 public:
  explicit ClusterConnection(LinkSetup setup) : setup_(std::move(setup)) {}
  ~ClusterConnection() override {
    ClusterConnection::Close();
    delete slot_.load();
  }

  Result<void> Open(std::chrono::milliseconds keep_changes_for) {
    FIRN_TRY_ASSIGN(const SharedLink link, GetLink());
    FIRN_TRY_ASSIGN(routes_, (*link)->Connect());
    if (keep_changes_for.count() > 0) {  // Repeating this is harmless, so it needs no session.
      FIRN_TRY(CallKeyspace(kKeyspaceMethod, EncodeKeepChanges(keep_changes_for)));
    }
    return {};
  }

  Result<remote::ReadResponse> Read(const remote::ReadRequest& request) override {
    FIRN_TRY_ASSIGN(SharedLink link, LinkFor(request));
    return AwaitRead(std::move(link), request);
  }

  Result<remote::CommitResponse> Commit(const remote::CommitRequest& request) override {
    FIRN_TRY_ASSIGN(SharedLink link, GetLink());
    return AwaitCommit(std::move(link), request);
  }

  Result<std::unique_ptr<remote::PendingRead>> StartRead(
      const remote::ReadRequest& request, remote::PendingRead::Callback callback) override {
    FIRN_TRY_ASSIGN(SharedLink link, LinkFor(request));
    return SubmitRead(std::move(link), request, std::move(callback));
  }

  Result<std::unique_ptr<remote::PendingCommit>> StartCommit(
      const remote::CommitRequest& request, remote::PendingCommit::Callback callback) override {
    FIRN_TRY_ASSIGN(SharedLink link, GetLink());
    return SubmitCommit(std::move(link), request, std::move(callback));
  }

  std::uint64_t CountTransferSteps() override {
    const Result<SharedLink> link = GetLink();
    return link ? (**link)->transport().transfer_steps() : 0;
  }

  Result<WriteOutcome> Settle(std::string_view write_id) override {
    FIRN_TRY_ASSIGN(const WriteId id, ParseWriteId(write_id));
    FIRN_TRY_ASSIGN(const SharedLink link, GetLink());
    return (*link)->Settle(id);
  }

  Result<remote::ChangePage> Changes(const remote::ChangePosition& after) override {
    FIRN_TRY_ASSIGN(const SharedLink link, GetLink());
    const auto encode = [request = EncodeChanges(after.revision, after.cluster_id,
                                                 EncodeChangeScope(after), {})](const RequestTag&) {
      return request;
    };
    FIRN_TRY_ASSIGN(ClusterLink::Answer answer, (*link)->Call(kChangesMethod, encode));
    return ChangePageOf(std::move(answer), after.revision);
  }

  Result<std::unique_ptr<remote::ChangeFeed>> Follow(const remote::ChangePosition& after,
                                                     std::function<void()> wake) override {
    FIRN_TRY_ASSIGN(SharedLink link, GetLink());
    return FollowChanges(std::move(link), after, std::move(wake));
  }

  remote::UrlSettings url_settings() const override {
    return {.keyspace = setup_.url.keyspace, .mirror = setup_.url.mirror};
  }

  // The lookup comes first, because even opening a session is a write.
  Result<remote::KeyspaceInfo> OpenKeyspace(std::string_view name, bool may_create,
                                            const KeyspaceOptions& options) override {
    Result<DecodedKeyspace> found = CallOpen(kKeyspaceMethod, name, false, {});
    if (found ? !HasOptions(*found, options)
              : may_create && found.error().code == ErrorCode::kNotFound) {
      found = CallOpen(AsWrite(kKeyspaceMethod), name, may_create, options);
    }
    if (!found) {
      return found.error();
    }
    return remote::KeyspaceInfo{.number = found->id.number,
                                .expire_after_ms = found->expire_after_ms};
  }

  Result<void> DropKeyspace(const remote::KeyspaceId& keyspace) override {
    FIRN_TRY(CallKeyspace(AsWrite(kKeyspaceMethod), EncodeDropKeyspace(keyspace)));
    return {};
  }

  Result<std::vector<std::string>> ListKeyspaces() override {
    std::vector<std::string> names;
    for (bool has_more = true; has_more;) {
      const std::string after = names.empty() ? "" : names.back();
      FIRN_TRY_ASSIGN(const ClusterLink::Answer answer,
                      CallKeyspace(kKeyspaceMethod, EncodeListKeyspaces(after)));
      FIRN_TRY_ASSIGN(const KeyspacePage page,
                      FromMember(answer, DecodeKeyspaces(answer.response, after)));
      for (const DecodedKeyspace& keyspace : page.keyspaces) {
        names.emplace_back(keyspace.id.name);
      }
      has_more = page.has_more;
    }
    return names;
  }

  void Close() override {
    is_closed_ = true;
    SharedLink link;
    {
      Slot& slot = OwnSlot();
      const MutexLock lock(slot.mutex);
      link.swap(slot.link);
    }
    if (link != nullptr) {
      (*link)->Close();
    }
  }

 private:
  // A forked child abandons its parent's slot, whose mutex may be locked.
  struct Slot {
    const ProcessMark mark;
    Mutex mutex;
    SharedLink link FIRN_GUARDED_BY(mutex);
  };

  Slot& OwnSlot() {
    Slot* slot = slot_.load();
    if (slot->mark.is_inherited()) {
      auto own = std::make_unique<Slot>();
      if (slot_.compare_exchange_strong(slot, own.get())) {
        slot = own.release();
      }
    }
    return *slot;
  }

  Result<SharedLink> GetLink() {
    Slot& slot = OwnSlot();
    const MutexLock lock(slot.mutex);
    if (is_closed_) {
      return ClosedError();
    }
    if (slot.link == nullptr) {
      slot.link = std::make_shared<ForkSafe<ClusterLink>>(setup_, routes_);
    }
    return slot.link;
  }

  Result<SharedLink> LinkFor(const remote::ReadRequest& request) {
    return request.snapshot != nullptr ? LinkOfSnapshot(*request.snapshot) : GetLink();
  }

  Result<ClusterLink::Answer> CallKeyspace(const MethodInfo& method, const std::string& request) {
    FIRN_TRY_ASSIGN(const SharedLink link, GetLink());
    return (*link)->Call(method, [request](const RequestTag& tag) {
      return WithRequestId(request, RequestIdField::kKeyspace, tag);
    });
  }

  Result<DecodedKeyspace> CallOpen(const MethodInfo& method, std::string_view name, bool may_create,
                                   const KeyspaceOptions& options) {
    FIRN_TRY_ASSIGN(const ClusterLink::Answer answer,
                    CallKeyspace(method, EncodeOpenKeyspace(name, may_create, options)));
    FIRN_TRY_ASSIGN(DecodedKeyspace keyspace,
                    FromMember(answer, DecodeOpenedKeyspace(answer.response, name)));
    keyspace.id.name = name;  // The response ends here.
    return keyspace;
  }

  const LinkSetup setup_;
  Routes routes_{.endpoints = setup_.url.endpoints};  // Constant after Open.
  std::atomic<bool> is_closed_{false};
  std::atomic<Slot*> slot_{new Slot};
};

}  // namespace

Result<std::shared_ptr<remote::Connection>> OpenConnection(
    LinkSetup setup, std::chrono::milliseconds keep_changes_for) {
  auto connection = std::make_shared<ClusterConnection>(std::move(setup));
  FIRN_TRY(connection->Open(keep_changes_for));
  return std::shared_ptr<remote::Connection>(std::move(connection));
}

}  // namespace firn::client
