// SPDX-License-Identifier: Apache-2.0
#include "measured_cluster.h"

#include <arpa/inet.h>
#include <firn/v1/cluster.grpc.pb.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include "base/check.h"
#include "cli/demo_play.h"
#include "env/posix_descriptor.h"
#include "etcd/rpc.pb.h"

namespace firn::bench {

// --- Node channels.
//
// One channel per address for status requests, tuned to reconnect quickly. Not thread-safe.

class NodeChannels {
 public:
  const std::shared_ptr<grpc::Channel>& To(const std::string& address) {
    std::shared_ptr<grpc::Channel>& channel = channels_[address];
    if (channel == nullptr) {
      grpc::ChannelArguments arguments;
      arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
      arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 20);
      // Despite its name, this is the minimum connect timeout.
      arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 1'000);
      arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 20);
      channel = grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
    }
    return channel;
  }

 private:
  std::map<std::string, std::shared_ptr<grpc::Channel>> channels_;
};

// Also sets wait-for-ready, because a channel makes progress only while a call is waiting.
inline void SetDeadline(grpc::ClientContext& context) {
  context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(1));
  context.set_wait_for_ready(true);
}

// --- Measured cluster.

Result<void> Await(const std::string& what, const std::function<Result<bool>()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + kClusterPatience;
  while (std::chrono::steady_clock::now() < deadline) {
    FIRN_TRY_ASSIGN(const bool is_so, condition());
    if (is_so) {
      return {};
    }
    if (!Pause(kClusterTurn)) {
      return Error{ErrorCode::kIo, "told to stop"};
    }
  }
  return Error{ErrorCode::kIo,
               what + " within " + std::to_string(kClusterPatience.count() / 1000) + " s"};
}

bool Pause(std::chrono::nanoseconds duration) {
  constexpr std::chrono::nanoseconds kStep = std::chrono::milliseconds(50);
  const auto end = std::chrono::steady_clock::now() + duration;
  while (!cli::StopRequested()) {
    const std::chrono::nanoseconds left = end - std::chrono::steady_clock::now();
    if (left.count() <= 0) {
      return true;
    }
    std::this_thread::sleep_for(std::min(left, kStep));
  }
  return false;
}

// Keeps all sockets open until the last is bound, so that the ports are distinct.
Result<std::vector<std::string>> FreeAddresses(std::size_t count) {
  std::vector<posix::Descriptor> sockets;
  std::vector<std::string> addresses;
  for (std::size_t i = 0; i < count; ++i) {
    posix::Descriptor socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof address;
    if (!socket.valid() ||
        ::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), length) != 0 ||
        ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &length) != 0) {
      return posix::SystemError("find", "a free port on loopback", errno);
    }
    addresses.push_back("127.0.0.1:" + std::to_string(ntohs(address.sin_port)));
    sockets.push_back(std::move(socket));
  }
  return addresses;
}

Result<void> MeasuredCluster::AddNode(std::string address, std::string peer_address) {
  Node node{.directory = plan_.directory + "/node" + std::to_string(nodes_.size() + 1),
            .address = std::move(address),
            .peer_address = std::move(peer_address)};
  if (::mkdir(node.directory.c_str(), 0755) != 0) {
    return posix::SystemError("make", node.directory, errno);
  }
  nodes_.push_back(std::move(node));
  return {};
}

Result<void> MeasuredCluster::Launch(int node, bool is_first_start) {
  FIRN_TRY_ASSIGN(At(node).process,
                  cli::ChildProcess::Start(Words(node, is_first_start), LogPath(node)));
  return {};
}

Result<void> MeasuredCluster::CheckRuns(int node) {
  if (At(node).process.HasEnded()) {
    return Error{ErrorCode::kIo, "node " + std::to_string(node + 1) + " ended by itself; see " +
                                     LogPath(node) + " (--keep keeps it)"};
  }
  return {};
}

Result<int> MeasuredCluster::AwaitLeader() {
  int leader = -1;
  FIRN_TRY(Await("no node leads", [&]() -> Result<bool> {
    for (int node = 0; node < size() && leader < 0; ++node) {
      const Result<Standing> standing =
          At(node).process.id() < 0 ? Result<Standing>(Standing{}) : Ask(node);
      leader = standing && standing->leads ? node : -1;
    }
    return leader >= 0;
  }));
  return leader;
}

Result<void> MeasuredCluster::AwaitAll() {
  return Await("not all nodes serve", [&]() -> Result<bool> {
    for (int node = 0; node < size(); ++node) {
      FIRN_TRY(CheckRuns(node));
      const Result<Standing> standing = Ask(node);
      if (!standing || !standing->knows_leader) {
        return false;
      }
    }
    return true;
  });
}

// --- etcd cluster.
//
// Bootstraps etcd statically with default settings, except for quieter logging and a larger quota:
// the load writes over an hour's worth of revisions per minute.

namespace {

constexpr const char* kQuotaBytes = "8589934592";

class EtcdCluster final : public MeasuredCluster {
 public:
  explicit EtcdCluster(ClusterPlan plan) : MeasuredCluster(std::move(plan)) {}

  const Wire& wire() const override { return *wire_; }

  Result<void> Start() override {
    if (::access(plan().program.c_str(), X_OK) != 0) {
      return Error{ErrorCode::kNotFound, plan().program +
                                             ": there is no etcd (apt-get install etcd-server, "
                                             "or measure without it: --peer none)"};
    }
    const auto count = static_cast<std::size_t>(plan().nodes);
    FIRN_TRY_ASSIGN(const std::vector<std::string> addresses, FreeAddresses(2 * count));
    for (std::size_t i = 0; i < count; ++i) {
      FIRN_TRY(AddNode(addresses[i], addresses[count + i]));
    }
    for (int node = 0; node < size(); ++node) {
      FIRN_TRY(Launch(node, true));
    }
    return AwaitAll();
  }

  Result<Standing> Ask(int node) override {
    grpc::ClientContext context;
    SetDeadline(context);
    etcdserverpb::StatusResponse response;
    const grpc::Status status = grpc::internal::BlockingUnaryCall(
        channels_.To(address(node)).get(),
        grpc::internal::RpcMethod("/etcdserverpb.Maintenance/Status",
                                  grpc::internal::RpcMethod::NORMAL_RPC),
        &context, etcdserverpb::StatusRequest(), &response);
    if (!status.ok()) {
      return Error{ErrorCode::kIo,
                   "member " + std::to_string(node + 1) + ": " + status.error_message()};
    }
    return Standing{
        .leads = response.leader() != 0 && response.leader() == response.header().member_id(),
        .knows_leader = response.leader() != 0,
        .version = response.version()};
  }

 protected:
  std::vector<std::string> Words(int node, bool is_first_start) const override {
    std::string cluster;
    for (int member = 0; member < size(); ++member) {
      cluster += (member > 0 ? "," : "") + NameOf(member) + "=" + Url(At(member).peer_address);
    }
    const std::string client = Url(At(node).address);
    const std::string peer = Url(At(node).peer_address);
    return {plan().program,
            "--name",
            NameOf(node),
            "--data-dir",
            At(node).directory + "/data",
            "--listen-client-urls",
            client,
            "--advertise-client-urls",
            client,
            "--listen-peer-urls",
            peer,
            "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster",
            cluster,
            "--initial-cluster-state",
            is_first_start ? "new" : "existing",
            "--heartbeat-interval",
            std::to_string(plan().tick_ms),
            "--election-timeout",
            std::to_string(plan().tick_ms * 10),
            "--quota-backend-bytes",
            kQuotaBytes,
            "--logger",
            "zap",
            "--log-level",
            "error"};
  }

 private:
  static std::string NameOf(int node) { return "member" + std::to_string(node + 1); }
  static std::string Url(const std::string& address) { return "http://" + address; }

  const std::unique_ptr<Wire> wire_ = MakeEtcdWire();
  NodeChannels channels_;
};

}  // namespace

std::unique_ptr<MeasuredCluster> MakeEtcdCluster(ClusterPlan plan) {
  return std::make_unique<EtcdCluster>(std::move(plan));
}

// --- Firn cluster.
//
// The first node bootstraps the cluster, and the others join one at a time.

namespace {

constexpr const char* kAnyPort = "127.0.0.1:0";

class FirnCluster final : public MeasuredCluster {
 public:
  explicit FirnCluster(ClusterPlan plan) : MeasuredCluster(std::move(plan)) {}

  const Wire& wire() const override { return *wire_; }

  Result<void> Start() override {
    for (int node = 0; node < plan().nodes; ++node) {
      FIRN_TRY(AddNode(kAnyPort, kAnyPort));
      own_addresses_.emplace_back(kAnyPort);
      FIRN_TRY(Launch(node, true));
      FIRN_TRY(Await("node " + std::to_string(node + 1) + " does not serve",
                     [this, node] { return TakeAddress(node); }));
    }
    return Await("not all nodes have a vote", [this]() -> Result<bool> {
      const auto status = Status(0);
      return status && CountVoters(*status) == plan().nodes && status->leader_id() != 0;
    });
  }

  Result<Standing> Ask(int node) override {
    FIRN_TRY_ASSIGN(const v1::GetStatusResponse status, Status(node));
    return Standing{.leads = status.role() == v1::ROLE_LEADER,
                    .knows_leader = status.leader_id() != 0,
                    .version = status.version()};
  }

 protected:
  std::vector<std::string> Words(int node, bool is_first_start) const override {
    const std::string& directory = At(node).directory;
    std::vector<std::string> words = {plan().program,  "serve",
                                      "--data",        directory + "/data",
                                      "--listen",      own_address(node),
                                      "--peer-listen", kAnyPort,
                                      "--http-listen", kAnyPort,
                                      "--ready-file",  directory + "/ready",
                                      "--tick",        std::to_string(plan().tick_ms) + "ms",
                                      "--memory",      plan().memory};
    if (plan().api == Api::kEtcd) {
      words.insert(words.end(), {"--etcd-listen", is_first_start ? kAnyPort : address(node)});
    }
    words.insert(words.end(), plan().more_arguments.begin(), plan().more_arguments.end());
    if (is_first_start && node > 0) {
      words.insert(words.end(), {"--join", own_address(0)});
    }
    return words;
  }

 private:
  static std::int64_t CountVoters(const v1::GetStatusResponse& status) {
    return std::ranges::count_if(status.members(),
                                 [](const v1::Member& member) { return !member.is_learner(); });
  }

  Result<v1::GetStatusResponse> Status(int node) {
    grpc::ClientContext context;
    SetDeadline(context);
    v1::GetStatusResponse response;
    const grpc::Status status = v1::ClusterService::NewStub(channels_.To(own_address(node)))
                                    ->GetStatus(&context, v1::GetStatusRequest(), &response);
    if (!status.ok()) {
      return Error{ErrorCode::kIo,
                   "node " + std::to_string(node + 1) + ": " + status.error_message()};
    }
    return response;
  }

  // The ready file appears atomically once the node serves requests.
  Result<bool> TakeAddress(int node) {
    FIRN_TRY(CheckRuns(node));
    std::ifstream file(At(node).directory + "/ready");
    if (!file) {
      return false;
    }
    const auto json = nlohmann::json::parse(file, nullptr, false);
    if (!json.is_object() || !json.contains("client") || !json["client"].is_string()) {
      return Error{ErrorCode::kCorruption, At(node).directory + "/ready: names no client address"};
    }
    own_addresses_[static_cast<std::size_t>(node)] = json["client"].get<std::string>();
    At(node).address = json[plan().api == Api::kEtcd ? "etcd" : "client"].get<std::string>();
    return true;
  }
  // The address of the native Firn API.
  const std::string& own_address(int node) const {
    return own_addresses_[static_cast<std::size_t>(node)];
  }

  const std::unique_ptr<Wire> wire_ = plan().api == Api::kEtcd ? MakeEtcdWire() : MakeFirnWire();
  std::vector<std::string> own_addresses_;
  NodeChannels channels_;
};

}  // namespace

std::unique_ptr<MeasuredCluster> MakeFirnCluster(ClusterPlan plan) {
  return std::make_unique<FirnCluster>(std::move(plan));
}

}  // namespace firn::bench
