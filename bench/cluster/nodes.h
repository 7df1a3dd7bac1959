// SPDX-License-Identifier: Apache-2.0
//
// Runs a Firn or etcd cluster as child processes on loopback. Failures and interrupts throw.
#pragma once

#include <arpa/inet.h>
#include <firn/v1/cluster.grpc.pb.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/client_unary_call.h>

#include <nlohmann/json.hpp>
#include <thread>

#include "cli/common/child_process.h"
#include "etcd/rpc.pb.h"
#include "options.h"
#include "system.h"

namespace firn::bench {

using namespace std::chrono_literals;

// Polls until `done` returns true. Returns false on timeout.
bool Poll(Seconds timeout, auto done) {
  const auto end = SteadyClock::now() + timeout;
  while (!done()) {
    Require(!interrupted, "interrupted");
    if (SteadyClock::now() >= end) {
      return false;
    }
    std::this_thread::sleep_for(std::min<Seconds>(end - SteadyClock::now(), 20ms));
  }
  return true;
}
inline void Pause(Seconds duration) {
  Poll(duration, [] { return false; });
}
void Await(const std::string& what, auto done) {
  Require(Poll(60s, done), "timed out after 60 s waiting for " + what);
}

inline std::shared_ptr<grpc::Channel> Connection(const std::string& address) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // Do not share the connection.
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 20);
  // Despite its name, this is the minimum connect timeout.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  return grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
}

// While `sockets` stay open, Linux does not choose their ports for another process, but a server
// with SO_REUSEADDR can listen on them.
inline Strings ReserveAddresses(std::size_t count, std::vector<posix::Descriptor>& sockets) {
  const int on = 1;
  Strings addresses(count);
  for (std::string& text : addresses) {
    const int socket = sockets.emplace_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)).get();
    sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    Require(::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                ::bind(socket, generic, size) == 0 && ::getsockname(socket, generic, &size) == 0,
            "cannot find a free port on loopback");
    text = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  return addresses;
}

class Cluster {
 public:
  struct Node {
    std::string directory;
    std::string address;  // Where the load connects.
    Strings command;      // Restarts the node.
    std::shared_ptr<grpc::Channel> status_channel;
    cli::ChildProcess process;

    void Start(const Strings& extra_arguments = {}) {
      Strings words = command;
      words.insert(words.end(), extra_arguments.begin(), extra_arguments.end());
      auto started = cli::ChildProcess::Start(words, directory + "/log");
      Require(static_cast<bool>(started), "cannot start " + command[0]);
      process = *std::move(started);
    }
    void CheckRunning() {
      Require(!process.HasEnded(), "a node exited; rerun with --keep to see " + directory + "/log");
    }
  };
  struct NodeStatus {
    bool is_leader = false;
    bool is_ready = false;  // The node knows the leader, and all nodes are voters.
    std::string version{};
  };

  Cluster(const ClusterOptions& options, bool is_etcd, const std::string& directory)
      : is_etcd_(is_etcd), nodes_(static_cast<std::size_t>(options.nodes)) {
    for (int number = 1; Node & node : nodes_) {
      node.directory = directory + "/node" + std::to_string(number++);
      std::filesystem::create_directories(node.directory);
    }
    if (is_etcd) {
      StartEtcd(options);
    } else {
      StartFirn(options);
    }
    AwaitReady();
  }

  std::vector<Node>& nodes() { return nodes_; }

  // Returns an empty status if the node does not respond.
  NodeStatus GetStatus(Node& node) const {
    node.CheckRunning();
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + 1s);
    context.set_wait_for_ready(true);  // A channel makes progress only while a call is waiting.
    if (is_etcd_) {
      etcdserverpb::StatusResponse status;
      grpc::internal::BlockingUnaryCall(
          node.status_channel.get(),
          {"/etcdserverpb.Maintenance/Status", grpc::internal::RpcMethod::NORMAL_RPC}, &context,
          etcdserverpb::StatusRequest(), &status);
      const bool ready = status.leader() != 0;
      return {ready && status.leader() == status.header().member_id(), ready, status.version()};
    }
    v1::GetStatusResponse status;
    v1::ClusterService::NewStub(node.status_channel)->GetStatus(&context, {}, &status);
    const auto voters = std::ranges::count(status.members(), false, &v1::Member::is_learner);
    return {status.role() == v1::ROLE_LEADER,
            status.leader_id() != 0 && voters == std::ssize(nodes_), status.version()};
  }

  void AwaitReady() {
    for (Node& node : nodes_) {
      Await(node.directory + " to join", [&] { return GetStatus(node).is_ready; });
    }
  }

  Node& Leader() {
    auto leader = nodes_.end();
    Await("a leader", [&] {
      leader = std::ranges::find_if(nodes_, [&](Node& node) { return GetStatus(node).is_leader; });
      return leader != nodes_.end();
    });
    return *leader;
  }

  // `target` is "leader", "follower" or "any".
  Strings Addresses(const std::string& target) {
    Strings addresses;
    for (const Node& leader = Leader(); const Node& node : nodes_) {
      if (target == "any" || (&node == &leader) == (target == "leader")) {
        addresses.push_back(node.address);
      }
    }
    return addresses;
  }

 private:
  // Uses etcd's defaults, except for quieter logging and a quota that fits the load's revisions.
  void StartEtcd(const ClusterOptions& options) {
    Require(::access(options.etcd.c_str(), X_OK) == 0,
            "cannot run " + options.etcd + "; apt-get install etcd-server, or pass --peer none");
    const Strings addresses = ReserveAddresses(2 * nodes_.size(), reserved_ports_);
    Strings members;
    for (Node& node : nodes_) {
      const std::string name = "member" + std::to_string(members.size() + 1);
      const std::string peer = "http://" + addresses[2 * members.size()];
      node.address = addresses[2 * members.size() + 1];
      node.status_channel = Connection(node.address);
      node.command = {options.etcd,
                      "--name=" + name,
                      "--data-dir=" + node.directory + "/data",
                      "--listen-client-urls=http://" + node.address,
                      "--advertise-client-urls=http://" + node.address,
                      "--listen-peer-urls=" + peer,
                      "--initial-advertise-peer-urls=" + peer,
                      "--heartbeat-interval=" + std::to_string(options.tick_ms),
                      "--election-timeout=" + std::to_string(options.tick_ms * 10),
                      "--quota-backend-bytes=8589934592",
                      "--logger=zap",
                      "--log-level=error"};
      members.push_back(Join({name, peer}, "="));
    }
    for (Node& node : nodes_) {
      node.command.push_back("--initial-cluster=" + Join(members, ","));
      node.Start();
      node.command.emplace_back("--initial-cluster-state=existing");
    }
  }

  // The first node bootstraps the cluster, and the others join one at a time.
  void StartFirn(const ClusterOptions& options) {
    const bool etcd_api = options.api == "etcd";
    const auto listen = [&](Strings& words, const std::string& native, const std::string& etcd) {
      words.push_back("--listen=" + native);
      if (etcd_api) {
        words.push_back("--etcd-listen=" + etcd);
      }
    };
    Strings first_start;
    listen(first_start, "127.0.0.1:0", "127.0.0.1:0");
    for (Node& node : nodes_) {
      const std::string ready_file = node.directory + "/ready";
      node.command = {SiblingProgram("firn"),
                      "serve",
                      "--data=" + node.directory + "/data",
                      "--peer-listen=127.0.0.1:0",
                      "--http-listen=127.0.0.1:0",
                      "--ready-file=" + ready_file,
                      "--tick=" + std::to_string(options.tick_ms) + "ms",
                      "--memory=" + options.memory};
      std::ranges::copy(options.server_arguments, std::back_inserter(node.command));
      node.Start(first_start);
      Await(ready_file, [&] {
        node.CheckRunning();
        return std::filesystem::exists(ready_file);
      });
      const auto ready = nlohmann::json::parse(ReadFile(ready_file));
      const std::string native = ready.at("client");
      node.address = ready.at(etcd_api ? "etcd" : "client");
      node.status_channel = Connection(native);
      listen(node.command, native, node.address);
      if (&node == &nodes_.front()) {
        first_start.push_back("--join=" + native);
      }
    }
  }

  const bool is_etcd_;
  std::vector<posix::Descriptor> reserved_ports_;
  std::vector<Node> nodes_;
};

}  // namespace firn::bench
