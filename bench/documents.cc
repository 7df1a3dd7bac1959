// SPDX-License-Identifier: Apache-2.0
#include "documents.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <sstream>
#include <string_view>
#include <vector>

#include "keys.h"
#include "system.h"

namespace firn::bench {
namespace {

enum class FieldType : std::uint8_t {
  kUuid,
  kSerial,
  kCount,
  kAmount,
  kTime,
  kFlag,
  kState,
  kName,
  kEmail,
  kUrl,
  kProse,
  kTags,
};

struct FieldNames {
  FieldType type;
  const char* names;
};
constexpr FieldNames kFieldNames[] = {
    {FieldType::kUuid, "uuid request_id session_id trace_id"},
    {FieldType::kSerial, "customer_id order_id account_number sku parent_id invoice_number"},
    {FieldType::kCount, "quantity version priority retries rating position views duration_ms"},
    {FieldType::kAmount, "price total tax discount weight latitude longitude score"},
    {FieldType::kTime, "created_at updated_at expires_at shipped_at last_seen"},
    {FieldType::kFlag, "active verified archived is_default taxable gift_wrapped public"},
    {FieldType::kState, "status type currency region channel language category role plan source"},
    {FieldType::kName, "name author city company street assignee"},
    {FieldType::kEmail, "email reply_to"},
    {FieldType::kUrl, "url image_url callback"},
    {FieldType::kProse, "title description comment summary message"},
    {FieldType::kTags, "tags labels permissions"},
};
constexpr const char* kCommonWords =
    "the of and to a in is that for it with as was on be at by this have from or not are but we "
    "you all can has will one more when there which their about after new been if would other "
    "time order please customer service product delivery account support received payment";
constexpr const char* kSyllables =
    "a al an ar ba be ble ca cen co com con da de di dis el en er es ex fa fi for ga ger ha i im "
    "in ing is la le li lo ly ma men mi mo na ne ni no o or pa per po pre pro ra re ri ro sa se "
    "si sion so sta su ta te ter ti tion to tra tu ty u un va ver vi wa";

Strings SplitWords(const char* text) {
  std::istringstream in(text);
  return {std::istream_iterator<std::string>(in), {}};
}

struct RecordField {
  FieldType type;
  std::string label;        // "name":
  std::size_t first_state;  // A kState field draws from a few words that start here.
  bool optional;
};
using RecordType = std::vector<RecordField>;

Strings MakeVocabulary(Random& random) {
  Strings words = SplitWords(kCommonWords);
  const Strings syllables = SplitWords(kSyllables);
  while (words.size() < 8191) {
    std::string& word = words.emplace_back();
    for (std::uint64_t left = 2 + random.Below(3); left > 0; --left) {
      word += syllables[random.Below(syllables.size())];
    }
  }
  return words;
}

std::vector<RecordType> MakeRecordTypes(Random& random) {
  RecordType fields;
  for (const auto& [type, names] : kFieldNames) {
    for (const std::string& name : SplitWords(names)) {
      fields.push_back({type, '"' + name + "\":", 100 + 8 * fields.size(), random.OneIn(4)});
    }
  }
  std::vector<RecordType> types(32);
  for (RecordType& type : types) {
    for (std::size_t i = 0, count = 6 + random.Below(11); i < count; ++i) {
      std::swap(fields[i], fields[i + random.Below(fields.size() - i)]);
      type.push_back(fields[i]);
    }
  }
  return types;
}

class DocumentWriter {
 public:
  DocumentWriter(std::uint64_t seed, std::string& out) : random_(seed), out_(out) {
    Random fixed(61);
    words_ = MakeVocabulary(fixed);
    types_ = MakeRecordTypes(fixed);
  }

  // A document is an identifier, as many records as fit, and a note that fills the rest.
  void Document(std::size_t bytes) {
    constexpr std::string_view kNote = R"(],"note":")";
    const std::size_t note_end = out_.size() + bytes - 2;
    out_ += R"({"id":")";
    Uuid();
    out_ += R"(","items":[)";
    const std::size_t first_type = random_.Below(types_.size());
    for (const char* separator = "";; separator = ",") {
      const std::size_t start = out_.size();
      out_ += separator;
      Record(types_[(first_type + Skewed(3)) % types_.size()]);
      if (out_.size() + kNote.size() > note_end) {
        out_.resize(start);
        break;
      }
    }
    out_ += kNote;
    while (out_.size() < note_end) {
      Words(1, "");
      out_ += ' ';
    }
    out_.resize(note_end);
    out_ += "\"}";
  }

 private:
  // Draws from [0, 2^bits - 1) by Zipf's law: each power of two is equally likely.
  std::uint64_t Skewed(unsigned bits) {
    const std::uint64_t low = std::uint64_t{1} << random_.Below(bits);
    return low - 1 + random_.Below(low);
  }
  void Number(std::uint64_t number) {
    char text[20];
    out_.append(text, std::to_chars(text, std::end(text), number).ptr);
  }
  void TwoDigits(char separator, std::uint64_t number) {
    char text[3] = {separator};
    WriteDigits(number, text + 1, std::end(text));
    out_.append(text, sizeof text);
  }
  void Words(std::uint64_t count, std::string_view separator) {
    for (std::uint64_t i = 0; i < count; ++i) {
      out_.append(i > 0 ? separator : "").append(words_[Skewed(13)]);
    }
  }
  void Name(char separator) {
    out_.append(words_[1000 + Skewed(9)]).append(1, separator).append(words_[2000 + Skewed(12)]);
  }
  void Uuid() {
    char text[] = "xxxxxxxx-xxxx-4xxx-axxx-xxxxxxxxxxxx";
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < 36; ++i, bits >>= 4) {
      bits = i % 16 == 0 ? random_.Next() : bits;
      text[i] = text[i] == 'x' ? "0123456789abcdef"[bits & 15] : text[i];
    }
    out_.append(text, 36);
  }
  void Time() {
    Number(2025 - Skewed(2));
    TwoDigits('-', 1 + random_.Below(12));
    TwoDigits('-', 1 + random_.Below(28));
    TwoDigits('T', random_.Below(24));
    TwoDigits(':', random_.Below(60));
    TwoDigits(':', random_.Below(60));
    out_ += 'Z';
  }
  void Text(const RecordField& field) {
    using enum FieldType;
    switch (field.type) {
      case kUuid: return Uuid();
      case kTime: return Time();
      case kName: return Name(' ');
      case kState: out_ += words_[field.first_state + Skewed(3)]; return;
      case kEmail:
        Name('.');
        out_.append("@").append(words_[700 + Skewed(5)]).append(".example");
        return;
      case kUrl:
        out_.append("https://").append(words_[800 + Skewed(3)]).append(".example/");
        return Words(3, "/");
      default: return Words(3 + Skewed(6), " ");
    }
  }
  void Value(const RecordField& field) {
    using enum FieldType;
    switch (field.type) {
      case kSerial: return Number(1'000'000 + random_.Below(9'000'000));
      case kCount: return Number(Skewed(10));
      case kAmount: Number(Skewed(12)); return TwoDigits('.', random_.Below(100));
      case kFlag: out_ += random_.OneIn(4) ? "true" : "false"; return;
      case kTags:
        out_ += "[\"";
        Words(1 + random_.Below(4), "\",\"");
        out_ += "\"]";
        return;
      default:
        out_ += '"';
        Text(field);
        out_ += '"';
    }
  }
  void Record(const RecordType& type) {
    char separator = '{';
    for (const RecordField& field : type) {
      if (separator == '{' || !field.optional || random_.OneIn(2)) {
        out_ += separator;
        out_ += field.label;
        Value(field);
        separator = ',';
      }
    }
    out_ += '}';
  }

  Random random_;
  std::string& out_;
  Strings words_;
  std::vector<RecordType> types_;
};

}  // namespace

std::string MakeDocuments(std::size_t count, std::size_t bytes, std::uint64_t seed) {
  Require(bytes >= 100, "a document needs at least 100 bytes");
  std::string documents;
  documents.reserve(count * bytes + 8192);  // The record that does not fit is written first.
  DocumentWriter writer(seed, documents);
  for (std::size_t i = 0; i < count; ++i) {
    writer.Document(bytes);
  }
  return documents;
}

}  // namespace firn::bench
