// SPDX-License-Identifier: Apache-2.0
//
// etcd's Watch service: the client creates and cancels watches, and the server streams events. All
// responses share one outbox, so a watch is confirmed before its first event and a progress
// notification never overtakes an event. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "etcd/service/etcd_node.h"
#include "server/services/access_guard.h"

namespace firn::server {

class WatchStream final : public StreamHandler,
                          public etcd::WatchReceiver,
                          public std::enable_shared_from_this<WatchStream> {
 public:
  WatchStream(EtcdNode& node, Credentials credentials, std::shared_ptr<Outbox> outbox)
      : node_(node), credentials_(std::move(credentials)), outbox_(std::move(outbox)) {}

  void Receive(const google::protobuf::Message& request, const Access& access) override;
  bool ReceiveRefused(const RpcStatus& status) override;
  void Leave() override FIRN_EXCLUDES(mutex_);
  void HasRoomAgain() override { node_.hub.NoteRoom(); }

  void Take(etcd::WatchNotification notification) override FIRN_EXCLUDES(mutex_);
  bool HasRoom() const override { return outbox_->HasRoom(); }

 private:
  struct Watch {
    etcd::WatcherPointer watcher{};  // Null until added to the hub.
    std::shared_ptr<const etcdserverpb::WatchRequest> request{};
    std::uint64_t permitted_at = 0;  // Auth revision of the last check.
  };

  void Create(const etcdserverpb::WatchRequest& request, std::uint64_t auth_revision)
      FIRN_EXCLUDES(mutex_);
  std::optional<std::int64_t> ReserveId(const etcdserverpb::WatchRequest& request,
                                        std::uint64_t auth_revision) FIRN_EXCLUDES(mutex_);
  bool IsStillPermitted(Watch& watch) const FIRN_REQUIRES(mutex_);
  void Refuse(const std::string& why);
  void Cancel(std::int64_t id, const std::string& why = {}) FIRN_REQUIRES(mutex_);
  void AskProgress() FIRN_EXCLUDES(mutex_);

  EtcdNode& node_;
  const Credentials credentials_;
  const std::shared_ptr<Outbox> outbox_;

  Mutex mutex_;
  std::int64_t next_id_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::int64_t, Watch> watches_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t created_count_ FIRN_GUARDED_BY(mutex_) = 0;
  bool has_left_ FIRN_GUARDED_BY(mutex_) = false;
};

std::shared_ptr<StreamHandler> Watch(EtcdNode& node, const Credentials& credentials,
                                     std::shared_ptr<Outbox> outbox);

}  // namespace firn::server
