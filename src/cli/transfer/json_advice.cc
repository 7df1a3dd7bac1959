// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/json_advice.h"

#include <set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "cli/transfer/json_cursor.h"

namespace firn::transfer {
namespace {

class ObjectSurvey {
 public:
  explicit ObjectSurvey(JsonCursor& cursor) : cursor_(cursor) {}

  Result<void> VisitObject(const std::string& path, int depth) {
    bool is_first = true;
    return cursor_.ForEachMember([&](const std::string& quoted) -> Result<void> {
      FIRN_TRY_ASSIGN(const std::string name, cursor_.Decode(quoted));
      FIRN_TRY_ASSIGN(const char first, cursor_.Peek());
      fields_ += depth == 0 ? 1 : 0;
      if (depth == 1 && std::exchange(is_first, false)) {
        first_labels_.insert(name);
      }
      return first == '{'   ? VisitObject(path + name + ".", depth + 1)
             : first == '[' ? VisitArray(path + name)
                            : cursor_.SkipValue();
    });
  }

  std::string Advice() const {
    const bool has_columns = fields_ > 0 && first_labels_.size() == fields_ &&
                             first_labels_.count(*first_labels_.begin()) == fields_ &&
                             (fields_ > 1 || arrays_.empty());
    if (has_columns) {
      return std::string("if each field is a column, as pandas writes it, add --transpose; ") +
             kMembersAdvice;
    }
    std::string advice;
    for (const std::string& path : arrays_) {
      advice += (advice.empty() ? "if the rows are in an array, add --array " : " or --array ") +
                Quoted(path);
    }
    return advice.empty() && fields_ > 1 && first_labels_.size() == fields_ ? kMembersAdvice
                                                                            : advice;
  }

 private:
  static constexpr std::size_t kArraysMax = 4;

  Result<void> VisitArray(const std::string& path) {
    bool is_first = true;
    return cursor_.ForEachElement([&]() -> Result<void> {
      FIRN_TRY_ASSIGN(const char first, cursor_.Peek());
      if (std::exchange(is_first, false) && first == '{' && arrays_.size() < kArraysMax) {
        arrays_.push_back(path);
      }
      return cursor_.SkipValue();
    });
  }

  JsonCursor& cursor_;
  std::size_t fields_ = 0;
  std::multiset<std::string> first_labels_;  // One for each field that is an object.
  std::vector<std::string> arrays_;          // The paths of those that hold objects.
};

}  // namespace

std::string AdviceForWholeTable(std::string_view object) {
  std::string_view unread = object.substr(0, kSurveyedJsonBytes);
  TextInput input("", [&unread](std::span<char> out) -> Result<std::size_t> {
    const std::size_t count = unread.copy(out.data(), out.size());
    unread.remove_prefix(count);
    return count;
  });
  JsonCursor cursor(input);
  ObjectSurvey survey(cursor);
  const bool is_valid = survey.VisitObject("", 0).has_value();
  return is_valid || object.size() > kSurveyedJsonBytes ? survey.Advice() : "";
}

}  // namespace firn::transfer
