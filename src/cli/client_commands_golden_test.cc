// SPDX-License-Identifier: Apache-2.0
//
// Runs whole command lines against nodes scripted in protobuf text format. "firn …" shows the
// output and exit code; "sends …" shows the requests. Input lines: "<Message> <fields>" is a
// response, "fails <reason> <leader> <text>" an error, "in <line>" a line of standard input, "env
// <name>=<value>" an environment variable, "backup <name>=<content> …" a backup of those files, and
// "backup cut …" a truncated one. Nodes refuse connections once the script runs out.
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <sstream>

#include "cli/commands/commands.h"
#include "cli/store/client_command.h"
#include "client/calls/transport_testing.h"
#include "golden/golden.h"
#include "replica/backup/backup_format.h"
#include "replica/backup/backup_writer.h"

namespace firn::cli::client_commands_golden_test {
namespace {

namespace proto = google::protobuf;

std::unique_ptr<proto::Message> NewMessage(const std::string& name) {
  const proto::Descriptor* type =
      proto::DescriptorPool::generated_pool()->FindMessageTypeByName("firn.v1." + name);
  if (type == nullptr) {
    return nullptr;
  }
  return std::unique_ptr<proto::Message>(
      proto::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

class Nodes final : public client::PassiveTransport {
 public:
  void Send(client::OutgoingRequest outgoing, std::function<void(client::Attempt)> done) override {
    const std::string path = outgoing.path;
    const std::string method = path.substr(path.rfind('/') + 1);
    if (method == "OpenSession") {
      v1::OpenSessionResponse session;
      session.set_session(65536);
      return done(client::Answer(session));
    }
    const auto request = NewMessage(method + "Request");
    EXPECT_TRUE(request != nullptr && request->ParseFromString(outgoing.request)) << path;
    sent += outgoing.endpoint + " " + method;
    const std::string fields = request->ShortDebugString();
    sent += fields.empty() ? "\n" : " " + fields + "\n";
    done(Answer());
  }
  std::unique_ptr<client::ResponseStream> Open(client::OutgoingRequest outgoing) override {
    class Stream final : public client::ResponseStream {
     public:
      explicit Stream(Nodes& nodes) : nodes_(nodes) {}
      void Read(std::chrono::milliseconds, std::function<void(client::Attempt)> done) override {
        done(nodes_.Answer());
      }

     private:
      Nodes& nodes_;
    };
    EXPECT_STREQ(outgoing.path, "/firn.v1.StorageService/Backup") << "no other verb streams";
    sent += outgoing.endpoint + " Backup\n";
    return std::make_unique<Stream>(*this);
  }
  void CancelAll() override {}

  client::Attempt Answer() {
    if (script.empty()) {
      client::Attempt refused = client::Unreachable();
      refused.text = "connection refused";
      return refused;
    }
    client::Attempt attempt = std::move(script.front());
    script.pop_front();
    return attempt;
  }

  std::deque<client::Attempt> script;
  std::string sent;
};

client::Attempt ParseFailure(std::istringstream& words) {
  std::string reason;
  std::string leader;
  std::string text;
  words >> reason >> leader;
  std::getline(words >> std::ws, text);
  if (reason == "LOST") {
    client::Attempt attempt = client::FailsWith(rpc::RpcCode::kUnavailable);
    attempt.text = text;
    return attempt;
  }
  const client::Reason parsed = client::ParseReason(reason);
  if (parsed == client::Reason::kUnspecified) {
    client::Attempt attempt = client::FailsWith(rpc::RpcCode::kInvalidArgument);
    attempt.text = text;
    return attempt;
  }
  client::Attempt attempt = client::FailsBecause(parsed, leader == "-" ? "" : leader);
  attempt.text = text;
  return attempt;
}

// Builds the responses for a backup of the given "name=content" files.
std::vector<client::Attempt> BackupOf(std::istringstream& words) {
  std::vector<std::pair<std::string, std::string>> files;
  BackupHead head{.cluster = 77, .index = 9, .term = 2, .revision = 655359};
  bool is_cut = false;
  for (std::string word; words >> word;) {
    if (word == "cut") {
      is_cut = true;
      continue;
    }
    const std::size_t equals = word.find('=');
    files.emplace_back(word.substr(0, equals), word.substr(equals + 1));
    ++head.files;
    head.bytes += files.back().second.size();
  }
  std::vector<client::Attempt> answers{client::Answer(v1::BackupResponse())};
  const auto add = [&answers](const std::string& part) {
    v1::BackupResponse response;
    response.set_part(part);
    answers.push_back(client::Answer(response));
  };
  BackupWriter writer;
  add(writer.Head(head));
  for (const auto& [name, content] : files) {
    add(writer.File(name, content.size()));
    add(writer.Part(content));
  }
  if (!is_cut) {
    add(writer.End());
    answers.push_back(client::EndOfStream());
  }
  return answers;
}

// One command's scripted nodes, input and environment.
struct Scenario {
  std::shared_ptr<Nodes> nodes = std::make_shared<Nodes>();
  std::string in;
  std::vector<std::string> variables;

  ~Scenario() {
    for (const std::string& variable : variables) {
      ::unsetenv(variable.c_str());
    }
  }

  void Read(const golden::Command& command) {
    for (const std::string& line : command.input) {
      std::istringstream words(line);
      std::string kind;
      words >> kind;
      std::string rest;
      if (kind == "fails") {
        nodes->script.push_back(ParseFailure(words));
        continue;
      }
      if (kind == "backup") {
        const std::vector<client::Attempt> answers = BackupOf(words);
        nodes->script.insert(nodes->script.end(), answers.begin(), answers.end());
        continue;
      }
      std::getline(words >> std::ws, rest);
      if (kind == "env") {
        variables.push_back(rest.substr(0, rest.find('=')));
        ::setenv(variables.back().c_str(), rest.substr(rest.find('=') + 1).c_str(), 1);
        continue;
      }
      if (kind == "in") {
        in += rest + "\n";
        continue;
      }
      const auto message = NewMessage(kind);
      ASSERT_NE(message, nullptr) << command.place << ": no message " << kind;
      ASSERT_TRUE(proto::TextFormat::ParseFromString(rest, message.get())) << command.place;
      nodes->script.push_back(client::Answer(*message));
    }
  }

  ClientEnvironment MakeEnvironment(Streams streams) const {
    return {.streams = streams, .connect = [nodes = nodes](client::ClientOptions options) {
              options.read_routes = nullptr;  // Probes would take the script's responses.
              const auto clock = std::make_shared<ManualClock>();
              return client::Client::Make(std::move(options),
                                          {.transport = nodes,
                                           .alarms = std::make_shared<client::InstantAlarms>(clock),
                                           .clock = clock,
                                           .seed = 1});
            }};
  }
};

int Parse(const std::vector<std::string>& words, const ClientEnvironment& environment) {
  CommandLine line;
  AddClientCommands({line.program(), environment});
  const Result<int> exit_code = line.Run(words);
  if (exit_code) {
    return *exit_code;
  }
  std::fprintf(environment.streams.err, "%s\n", exit_code.error().context.c_str());
  return kUsage;
}

std::string Perform(const golden::Command& command) {
  Scenario scenario;
  scenario.Read(command);
  char* out = nullptr;
  char* err = nullptr;
  std::size_t out_size = 0;
  std::size_t err_size = 0;
  Streams streams{.in = scenario.in.empty()
                            ? std::fopen("/dev/null", "r")
                            : ::fmemopen(scenario.in.data(), scenario.in.size(), "r"),
                  .out = ::open_memstream(&out, &out_size),
                  .err = ::open_memstream(&err, &err_size)};
  const int exit_code = Parse(command.words, scenario.MakeEnvironment(streams));
  std::fclose(streams.in);
  std::fclose(streams.out);
  std::fclose(streams.err);
  std::string text(out, out_size);
  text += std::string(err, err_size);
  std::free(out);
  std::free(err);
  if (exit_code != 0) {
    text += (text.empty() || text.back() == '\n' ? "" : "\n") + std::string("exit code ") +
            std::to_string(exit_code) + "\n";
  }
  return command.name == "sends" ? scenario.nodes->sent : text;
}

TEST(ClientCommands, OutputStaysAsReleased) {
  golden::RunFile("src/cli/testdata/client_output.golden", Perform);
}

TEST(ClientCommands, RequestsAndOutputMatchTheGoldenFile) {
  golden::RunFile("src/cli/testdata/client_commands.golden", Perform);
}

}  // namespace
}  // namespace firn::cli::client_commands_golden_test
