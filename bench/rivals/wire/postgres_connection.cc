// SPDX-License-Identifier: Apache-2.0
//
// PostgreSQL's extended query protocol, with prepared statements and binary values. Each call is a
// transaction. clusters.py creates the table.
#include <deque>
#include <numeric>

#include "base/coding.h"
#include "rivals/wire/wire_connection.h"

namespace firn::bench {
namespace {

using namespace std::string_view_literals;

void AppendBigEndian(std::string& out, std::uint64_t number, int bytes) {
  for (int shift = 8 * (bytes - 1); shift >= 0; shift -= 8) {
    out += static_cast<char>(number >> shift);
  }
}

std::size_t ParseBigEndian(std::string_view bytes) {
  return std::accumulate(bytes.begin(), bytes.end(), std::size_t{0},
                         [](std::size_t number, unsigned char byte) { return number << 8 | byte; });
}

class PostgresConnection final : public WireConnection {
 public:
  PostgresConnection(Socket socket, const RecordModel& model)
      : WireConnection(std::move(socket), model) {
    AppendWithLength("\0\3\0\0user\0bench\0database\0postgres\0\0"sv);  // Version 3.0.
    const std::string upsert = " ON CONFLICT (k) DO UPDATE SET v = excluded.v";
    Prepare("get", "SELECT v FROM kv WHERE k = $1");
    Prepare("gets", "SELECT (SELECT v FROM kv WHERE k = x) FROM unnest($1::bytea[]) x");
    Prepare("put", "INSERT INTO kv VALUES ($1, $2)" + upsert);
    Prepare("puts", "INSERT INTO kv SELECT * FROM unnest($1::bytea[], $2::bytea[])" + upsert);
    Prepare("scan", "SELECT k, v FROM kv WHERE k >= $1 AND k < $2 ORDER BY k");
    AppendMessage(kSync, "");
    Flush();
    pending_ = {nullptr, nullptr};  // The startup and the sync each end like a call.
    for (Calls ignored; !pending_.empty();) {
      ReadOnce(ignored);
    }
  }

  void Send(RecordCall& call) override {
    const bool is_batch = call.records.size() > 1;
    if (call.method == kScan) {
      StartBind("scan", 2);
      BindBytes(model().Key(0));
      BindBytes(model().Key(model().size()));
    } else if (call.method == kGet) {
      StartBind(is_batch ? "gets" : "get", 1);
      BindColumn(call, &RecordModel::Key);
    } else {
      StartBind(is_batch ? "puts" : "put", 2);
      BindColumn(call, &RecordModel::Key);
      BindColumn(call, &RecordModel::Value);
    }
    AppendMessage(kBind, bind_.append(kAllBinary));
    AppendMessage(kExecute, "\0\0\0\0\0"sv);  // The unnamed portal, without a row limit.
    AppendMessage(kSync, "");
    pending_.push_back(&call);
  }

 private:
  using enum RecordCall::Method;
  enum Request : char { kParse = 'P', kBind = 'B', kExecute = 'E', kSync = 'S' };
  enum Response : char { kDataRow = 'D', kReadyForQuery = 'Z', kError = 'E', kNotice = 'N' };
  static constexpr std::string_view kAllBinary = "\0\1\0\1"sv;
  static constexpr std::size_t kByteaType = 17;

  void AppendWithLength(std::string_view payload) {
    AppendBigEndian(output(), payload.size() + 4, 4);
    output() += payload;
  }
  void AppendMessage(Request type, std::string_view payload) {
    output() += static_cast<char>(type);
    AppendWithLength(payload);
  }
  void Prepare(const std::string& name, const std::string& statement) {
    AppendMessage(kParse, name + '\0' + statement + std::string(3, '\0'));
  }

  void StartBind(std::string_view statement, std::size_t parameters) {
    bind_.assign(1, '\0').append(statement).append(1, '\0').append(kAllBinary);
    AppendBigEndian(bind_, parameters, 2);
  }
  void BindBytes(std::string_view bytes) {
    AppendBigEndian(bind_, bytes.size(), 4);
    bind_ += bytes;
  }
  void BindColumn(const RecordCall& call, decltype(&RecordModel::Key) column) {
    if (const std::size_t count = call.records.size(); count > 1) {
      // An array starts with its dimensions, flags, element type, length and first index.
      const std::array<std::size_t, 5> header = {1, 0, kByteaType, count, 1};
      AppendBigEndian(bind_, 4 * header.size() + count * (4 + (model().*column)(0).size()), 4);
      for (const std::size_t word : header) {
        AppendBigEndian(bind_, word, 4);
      }
    }
    for (const std::size_t record : call.records) {
      BindBytes((model().*column)(record));
    }
  }

  void Decode(std::string_view& bytes, Calls& finished) override {
    for (Decoder decoder(bytes);; bytes = decoder.rest()) {
      const char type = decoder.Little<char>();
      const std::string_view payload = decoder.Bytes(ParseBigEndian(decoder.Bytes(4)) - 4);
      if (!decoder.ok()) {
        return;
      }
      if (type == kDataRow) {
        CheckRow(*pending_.at(0), Decoder(payload.substr(2)));
      } else if (type == kReadyForQuery) {
        finished.push_back(pending_.at(0));
        pending_.pop_front();
      } else if (type == kError || type == kNotice) {  // A commit without its standby is a notice.
        std::string fields(payload);
        std::ranges::replace(fields, '\0', ' ');
        throw std::runtime_error("a statement failed: " + fields);
      }
    }
  }

  void CheckRow(RecordCall& call, Decoder columns) const {
    const auto next = [&] { return columns.Bytes(ParseBigEndian(columns.Bytes(4))); };
    const std::string_view first = next();
    call.method == kScan ? CheckNextEntry(call, first, next()) : CheckNextValue(call, first);
  }

  std::deque<RecordCall*> pending_;
  std::string bind_;
};

}  // namespace

std::unique_ptr<WireConnection> MakePostgresConnection(Socket socket, const RecordModel& model) {
  return std::make_unique<PostgresConnection>(std::move(socket), model);
}

}  // namespace firn::bench
