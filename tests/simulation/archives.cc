// SPDX-License-Identifier: Apache-2.0
#include "simulation/archives.h"

#include <array>
#include <chrono>
#include <functional>
#include <utility>

#include "archive/format/archived_file.h"
#include "env/timer_scope.h"
#include "replica/archive/folder_store.h"
#include "replica/node/node_directory.h"

namespace firn::simulation {

namespace {

// Reads whichever bucket a host has now, because each crash gives it another.
class BucketOfHost final : public ObjectStore {
 public:
  explicit BucketOfHost(const std::shared_ptr<FaultyObjectStore>& bucket) : bucket_(bucket) {}

  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    return bucket_->Get(name, offset, length);
  }
  Result<std::vector<ObjectInfo>> List(std::string_view, std::string_view, std::size_t) override {
    return Denied();
  }
  Result<void> Put(std::string_view, const ObjectContent&, Overwrite) override { return Denied(); }
  Result<void> Delete(std::string_view) override { return Denied(); }
  std::string Url() const override { return bucket_->Url(); }

 private:
  static Error Denied() { return {ErrorCode::kInvalidArgument, "a borrower may only get"}; }

  const std::shared_ptr<FaultyObjectStore>& bucket_;
};

}  // namespace

MemberFolder FolderOf(const Identity& identity) {
  return {.cluster = identity.cluster, .node = identity.node.value};
}

std::shared_ptr<FaultyObjectStore>& Archives::BucketOf(const TestReplica& node) {
  std::shared_ptr<FaultyObjectStore>& bucket = buckets_[node.host()];
  if (bucket == nullptr) {
    bucket = std::make_shared<FaultyObjectStore>(random_.Next());
  }
  return bucket;
}

Result<std::shared_ptr<ObjectStore>> Archives::OpenLender(const std::string& url) {
  const std::string folder = url.substr(url.rfind('/') + 1);
  ++lender_opens_;
  return OpenFolder(std::make_shared<BucketOfHost>(buckets_.at(hosts_.at(folder))), folder);
}

void Archives::AttachStore(std::shared_ptr<ObjectStore> store, NodeSetup& setup) {
  using std::chrono::seconds;
  const std::string url = store->Url();
  const ArchiveOptions options{.store = std::move(store),
                               .retention = seconds(5),
                               .local_bytes_max = local_bytes_max_,
                               .close_timeout = seconds(1)};
  ArchiveSetup archive{.options = options,
                       .scheduler = setup.environment.scheduler,
                       .open_store = std::bind_front(&Archives::OpenLender, this)};
  archive.pace.base_interval = seconds(3);
  archive.pace.collection_interval = seconds(10);
  archive.pace.proof_interval = kProofInterval;
  archive.pace.local_bytes_min = 1;
  setup.archive = std::make_shared<MemberArchive>(
      url, FolderOf(IdentifyNode(setup).value_or(Identity())), std::move(archive));
}

void Archives::Attach(const TestReplica& node, NodeSetup& setup) {
  BucketOf(node)->SetHook([this](StoreRequest request, std::string_view name) {
    TimerScope::CheckOutside();
    if (request == StoreRequest::kGet && name.find(kTablesPrefix) != std::string_view::npos) {
      ++cold_reads_;
    }
    return StoreFault::kNone;
  });
  hosts_.try_emplace(FolderOf(IdentifyNode(setup).value_or(Identity())).name(), node.host());
  AttachStore(BucketOf(node), setup);
}

void Archives::AttachCopy(const TestReplica& node, NodeSetup& copy) {
  AttachStore(BucketOf(node)->Clone(), copy);
}

void Archives::Disconnect(const TestReplica& node) {
  std::shared_ptr<FaultyObjectStore>& bucket = BucketOf(node);
  bucket = bucket->Clone(random_.Next());
}

// Reads never fail for long: a task that retries one keeps the simulation's only thread.
void Archives::ChangeFaults(const TestReplica& node) {
  constexpr std::array kRequests = {StoreRequest::kPut, StoreRequest::kPut, StoreRequest::kList,
                                    StoreRequest::kDelete};
  constexpr std::array kFolders = {"", "", "log/", "manifest/", "tables/"};
  FaultyObjectStore& store = *BucketOf(node);
  store.ClearFaults();
  const auto rate = static_cast<unsigned>(random_.OneIn(3) ? random_.Below(12) : 0);
  store.SetFaultRates({.fail = rate, .lose_answer = rate, .delay = rate});
  const StoreRequest request = kRequests[random_.Below(kRequests.size())];
  const char* const folder = kFolders[random_.Below(kFolders.size())];
  switch (random_.Below(8)) {
    case 0: store.Deny(request, folder); break;
    case 1: store.Throttle(request, UINT64_MAX, folder); break;
    case 2:
      for (const StoreRequest each : kRequests) {
        store.Throttle(each, UINT64_MAX);
      }
      break;
    default: break;
  }
}

void Archives::ClearFaults(const TestReplica& node) { BucketOf(node)->ClearFaults(); }

void Archives::LoseFolder(const TestReplica& node, std::string_view folder) {
  BucketOf(node)->DropAll(FolderOf(node.identity()).name().append("/").append(folder));
}

std::shared_ptr<FaultyObjectStore> Archives::CopyOf(const std::vector<TestReplica*>& nodes) {
  auto copy = std::make_shared<FaultyObjectStore>(random_.Next());
  for (const TestReplica* node : nodes) {
    copy->AddObjectsOf(*BucketOf(*node));
  }
  return copy;
}

}  // namespace firn::simulation
