// SPDX-License-Identifier: Apache-2.0
//
// The course of `firn demo`: nodes are started and loaded, harm is done to them as keys or a script
// say, and at the end all come back and everything that was acknowledged is looked for. For one
// thread; load, checks and questions run on those of the clients.
#pragma once

#include <termios.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "cli/child_process.h"
#include "cli/demo_command.h"
#include "cli/demo_load.h"
#include "cli/demo_script.h"
#include "client/client.h"
#include "firn/result.h"

namespace firn::cli {

// --- Demo board.
//
// What `firn demo` knows of its nodes: it asks each for its status again and again, without
// waiting. Thread-safe.

class DemoBoard {
 public:
  static Result<std::unique_ptr<DemoBoard>> Make(std::vector<std::string> endpoints);
  ~DemoBoard() { client_->Close(); }
  DemoBoard(const DemoBoard&) = delete;
  DemoBoard& operator=(const DemoBoard&) = delete;

  // Asks those who have answered since they were asked.
  void Ask() FIRN_EXCLUDES(mutex_);
  // By node from 0; nullopt: it does not answer.
  std::vector<std::optional<v1::GetStatusResponse>> Statuses() const FIRN_EXCLUDES(mutex_);
  // The node from 0 that says that it leads in the highest term; -1: none.
  int Leader() const FIRN_EXCLUDES(mutex_);

 private:
  struct Node {
    std::string endpoint;
    bool is_asked = false;
    std::optional<v1::GetStatusResponse> status;
  };

  explicit DemoBoard(std::vector<std::string> endpoints);

  std::unique_ptr<client::Client> client_;  // Made once, before anything runs.
  mutable Mutex mutex_;
  std::vector<Node> nodes_ FIRN_GUARDED_BY(mutex_);
};

// --- Demo cluster.
//
// The processes of `firn demo`: nodes on loopback, each with a directory of its own below one that
// is given. A node keeps its addresses over restarts. No node outlives this object, nor, since the
// kernel sees to it, this process. For one thread.

class DemoCluster {
 public:
  enum class State : std::uint8_t { kRuns, kPaused, kDead };

  // Nodes of this program, below `directory`, which exists.
  DemoCluster(std::string program, std::string directory)
      : program_(std::move(program)), directory_(std::move(directory)) {}
  DemoCluster(const DemoCluster&) = delete;
  DemoCluster& operator=(const DemoCluster&) = delete;

  // Begins to start one more node; the first begins the cluster, the others join it.
  Result<void> AddNode();
  // Whether the last node that was added serves by now. An Error: it never will.
  Result<bool> LastIsReady();

  int size() const { return static_cast<int>(nodes_.size()); }
  // Of nodes from 0. Where it serves clients; empty until it is ready.
  const std::string& address(int node) const { return At(node).address; }
  State state(int node) const { return At(node).state; }
  // In that state already: nothing happens.
  void Kill(int node);
  void Pause(int node);
  // Lets it run, whether it was paused or dead.
  Result<void> Restart(int node);
  // Notes which nodes have ended by themselves.
  void Reap();
  // Where a node writes what it has to say.
  std::string LogPath(int node) const { return At(node).directory + "/log"; }

  // Asks all to end, waits that long and kills the rest.
  void Stop(std::chrono::milliseconds patience);

 private:
  struct Node {
    std::string directory;
    std::string address{};
    ChildProcess process{};
    State state = State::kDead;
  };
  const Node& At(int node) const { return nodes_[static_cast<std::size_t>(node)]; }
  Node& At(int node) { return nodes_[static_cast<std::size_t>(node)]; }
  Result<void> Start(Node& node, const std::string& join);
  Result<void> ReadAddress(Node& node);
  // Whether the process is gone; takes note.
  static bool HasEnded(Node& node);

  const std::string program_;
  const std::string directory_;
  std::vector<Node> nodes_;
};

// --- Demo terminal.
//
// The terminal of `firn demo`: keys as they are pressed, and a panel that is drawn over the one
// before, below lines that stay. Without a terminal there are no keys, and panels are not drawn.
// One at a time in a process.

class DemoTerminal {
 public:
  DemoTerminal();
  // Puts the terminal back as it was.
  ~DemoTerminal();
  DemoTerminal(const DemoTerminal&) = delete;
  DemoTerminal& operator=(const DemoTerminal&) = delete;

  // Waits for a key, up to that long; 0: there was none.
  char Key(std::chrono::milliseconds limit);
  // A line that stays.
  void Say(const std::string& line);
  // Lines in place of the last ones that were drawn.
  void Draw(const std::string& panel);
  bool draws() const { return draws_; }

 private:
  void Erase();

  bool has_keys_ = false;
  bool draws_ = false;
  int drawn_lines_ = 0;
  termios former_{};
};

// Whether SIGINT, SIGTERM or SIGHUP has come since the first call, which installs the handlers.
bool IsToldToStop();

// --- Demo play.

class DemoPlay {
 public:
  // On a cluster without nodes.
  DemoPlay(const DemoArguments& arguments, std::vector<DemoStep> script, DemoCluster& cluster)
      : arguments_(arguments), script_(std::move(script)), cluster_(cluster) {}

  // Blocks until it is over. True: nothing was lost. An Error: it could not go on.
  Result<bool> Run();

 private:
  std::chrono::milliseconds Elapsed() const;
  // False, of each of these: told to stop meanwhile.
  Result<bool> StartNodes();
  Result<bool> AwaitLast();
  Result<bool> AwaitVotes();
  Result<bool> BeginLoad();
  Result<void> Turn();
  bool IsOver() const;
  Result<void> Obey(char key);
  Result<void> FollowScript();
  // False: at present there is no such node.
  Result<bool> Do(const DemoStep& step);
  Result<void> DoTo(const DemoStep& step, int node);
  int Whom(int node) const;
  void Show();
  std::string Panel() const;
  Result<bool> CheckAnswer();

  const DemoArguments arguments_;
  const std::vector<DemoStep> script_;
  DemoCluster& cluster_;
  const MonotonicClock clock_;
  DemoTerminal terminal_;
  std::unique_ptr<DemoBoard> board_;
  std::unique_ptr<DemoLoad> load_;
  std::chrono::nanoseconds started_{0};
  std::size_t next_step_ = 0;
  std::chrono::milliseconds step_due_{0};
  std::chrono::milliseconds reported_{0};
  bool quits_ = false;
};

}  // namespace firn::cli
