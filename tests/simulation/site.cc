// SPDX-License-Identifier: Apache-2.0
#include "simulation/site.h"

#include "replica/client_testing.h"

namespace firn::simulation {

bool SiteHost::serves() const {
  return node.is_up() && process->progress().phase == cluster::Phase::kServing &&
         process->progress().claimed_by.empty();
}

Site::Site(std::uint64_t seed, SimulationReport& report)
    : random(seed),
      cluster({.nodes = 0,
               .seed = random.Next(),
               .log_bytes_kept = 1 << 10,
               .violation = std::bind_front(&Site::Violation, this)}),
      report_(report) {
  cluster.fault_rates.delay_max = 1 + random.Below(3);
  cluster.on_error = [this](TestReplica& node, const Error& error) {
    if (!cluster.copies.contains(node.host())) {
      Violation(NodeLabel(node.id()) + " stopped: " + error.Describe());
    }
    node.Stop();
  };
}

Site::~Site() {
  for (SiteHost& host : hosts_) {
    host.node.Stop();
  }
}

SiteHost& Site::Add(const std::string& name) {
  SiteHost& host = hosts_.emplace_back(
      SiteHost{cluster.AddHost({cluster.size() + 1}),
               {.data = kNodeDirectory, .name = name, .advertised = {name + ":2", name + ":1"}}});
  host.node.on_stop = [&host] { host.process->Stop(); };
  return host;
}

void Site::Start(const SiteHosts& hosts) {
  for (SiteHost* host : hosts) {
    host->node.StartProcess();
    host->is_fenced = false;
    host->settings.new_cluster = random.Next();
    host->settings.new_directory = random.Next();
    host->settings.process = random.Next();
    host->process = std::make_unique<ServerProcess>(host->node, network_, host->settings);
    Run(*host);
  }
}

void Site::LosePower(const SiteHosts& hosts) {
  for (SiteHost* host : hosts) {
    if (host->node.is_running()) {
      host->node.LosePower(random);
      cluster.DropMessagesFrom(host->node.host());
    }
  }
}

void Site::Run(SiteHost& host) {
  if (const Result<void> ran = host.process->Run(); !ran) {
    host.is_fenced = ran.error().context.starts_with("this node has stopped for good");
    if (!host.is_fenced) {
      Violation(host.settings.name + " does not start: " + ran.error().Describe());
    }
    host.node.Stop();
  }
}

void Site::Steps(std::uint64_t count) {
  for (; count > 0 && !has_failed(); --count) {
    cluster.Step();
    network_.Step();
    for (SiteHost& host : hosts_) {
      if (host.node.can_run()) {
        Run(host);
      }
    }
  }
}

void Site::Await(const std::function<bool()>& holds, const std::string& otherwise) {
  constexpr int kStepsMax = 3'000;
  for (int step = 0; !has_failed() && !holds(); ++step) {
    step < kStepsMax ? Steps(1) : Violation(otherwise);
  }
}

bool Site::Put(SiteHost& host, const std::string& key, std::uint64_t steps) {
  firn::Client client;
  client.forwards = true;
  const firn::Write* write = nullptr;
  for (; steps > 0 && !has_failed(); --steps) {
    if (write != nullptr && write->reply && write->reply->status == CommandStatus::kDone) {
      return true;
    }
    if (host.serves() && (write == nullptr || write->reply)) {
      write = &client.Put(host.node, key, "value");
    }
    Steps(1);
  }
  return false;
}

void Site::Violation(const std::string& text) {
  if (has_failed()) {
    return;
  }
  std::string all = text + "\n  in step " + std::to_string(cluster.now()) + " of an identity trial";
  for (const SiteHost& host : hosts_) {
    all += "\n  " + host.settings.name + (host.node.is_running() ? ", " : ", down, ") +
           NodeLabel(host.node.id()) + " of " + FormatId(host.node.identity().cluster);
    if (host.process != nullptr) {
      all += ": " + host.process->progress().why + "; " + host.process->last_log_line();
    }
  }
  report_.violations.push_back(all);
}

}  // namespace firn::simulation
