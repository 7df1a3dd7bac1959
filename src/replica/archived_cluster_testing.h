// SPDX-License-Identifier: Apache-2.0
//
// A simulated cluster whose members archive, each to a store of its own.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "archive/stores/testing/faulty_object_store.h"
#include "replica/archive/folder_store.h"
#include "replica/archive/member_archive.h"
#include "replica/elected_cluster_testing.h"

namespace firn {

class ArchivedCluster : public ElectedCluster {
 public:
  explicit ArchivedCluster(std::uint64_t count, std::uint64_t local_bytes_max = 0)
      : ElectedCluster(count), local_bytes_max_(local_bytes_max) {
    world.tasks_per_step = 20;
    for (TestReplica* node : world.hosts()) {
      GiveArchive(*node);
    }
    Restart();
  }

  // Takes effect at the node's next start.
  void GiveArchive(TestReplica& node) {
    const auto store = stores_[node.id()] = std::make_shared<FaultyObjectStore>();
    node.configure = [this, store, folder = FolderOf(node)](ReplicaSetup& setup) {
      setup.driver.mark_interval = std::chrono::seconds(10);
      setup.driver.row_checksum_interval = 1 << 20;
      const ArchiveOptions options{.store = store, .local_bytes_max = local_bytes_max_};
      ArchiveSetup archive{.options = options,
                           .scheduler = setup.node.environment.scheduler,
                           .open_store = std::bind_front(&ArchivedCluster::OpenOther, this),
                           .pace = {.local_bytes_min = 1}};
      configure_archive(archive);
      setup.node.archive = std::make_shared<MemberArchive>(store->Url(), folder, archive);
    };
  }
  std::function<void(ArchiveSetup&)> configure_archive = [](ArchiveSetup&) {};

  static MemberFolder FolderOf(const TestReplica& node) {
    return {.cluster = 1, .node = node.id().value};
  }
  const std::shared_ptr<FaultyObjectStore>& store(const TestReplica& node) {
    return stores_.at(node.id());
  }
  TestReplica& follower(std::uint64_t number = 0) {
    return world.node((leader().id().value + number) % world.size() + 1);
  }

  void StepFor(std::chrono::milliseconds time) { world.Steps(static_cast<int>(time / kStep)); }
  void Restart() {
    for (TestReplica* node : world.hosts()) {
      node->Start();
    }
    StepFor(std::chrono::seconds(3));
  }
  void RaiseLevel() {
    Execute(world, leader(), {.operations = EncodeClusterLevel(kClusterLevel)});
    StepFor(std::chrono::seconds(1));
  }

  Result<std::shared_ptr<ObjectStore>> OpenOther(const std::string& url) const {
    const std::string name = url.substr(url.rfind('/') + 1);
    return OpenFolder(stores_.at({MemberFolder::Parse(name).value().node}), name);
  }

 private:
  const std::uint64_t local_bytes_max_;
  std::map<NodeId, std::shared_ptr<FaultyObjectStore>> stores_;
};

}  // namespace firn
