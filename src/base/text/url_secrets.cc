// SPDX-License-Identifier: Apache-2.0
//
// A URL in a message has no known end, and people do not encode their passwords. Where the text
// has two readings, the one that hides more is chosen.
#include "base/text/url_secrets.h"

#include <algorithm>
#include <cstddef>

#include "base/text/ascii.h"

namespace firn::text {
namespace {

constexpr std::size_t kAbsent = std::string_view::npos;
constexpr std::string_view kHidden = "***";
constexpr std::string_view kWordEnds = " \t\r\n";
constexpr std::string_view kClosingMarks = "'\"`:,;)";

struct UrlStart {
  std::size_t rest = kAbsent;  // The position after the scheme and its separator.
  bool is_cluster = false;
};

// A cluster's scheme counts even with a damaged "://", as in "firn:/" and "firn//". With a single
// slash it must begin the word, or else it is a folder in a path.
UrlStart FindUrlStart(std::string_view word) {
  const std::string lower = LowerCase(word);
  const std::size_t separator = lower.find(":/");  // Path libraries reduce "://" to that.
  for (std::size_t at = lower.find("firn"); at < separator; at = lower.find("firn", at + 1)) {
    const std::size_t end = std::min(lower.find_first_of(":/", at), lower.size());
    const std::string_view scheme = std::string_view(lower).substr(at, end - at);
    const std::size_t rest = std::min(lower.find_first_not_of(":/", end), lower.size());
    const bool begins_word = lower.find_first_not_of("'\"`") == at;
    const bool has_separator = rest > end + 1 || (rest > end && begins_word);
    if (has_separator && (scheme == "firn" || scheme == "firns" || scheme == "firn+unix")) {
      return {.rest = rest, .is_cluster = true};
    }
  }
  if (separator == kAbsent) {
    return {};
  }
  return {.rest = separator + (word.substr(separator).starts_with("://") ? 3 : 2)};
}

// Whether `rest` begins with "name:text", where the text cannot be a port.
bool BeginsWithPassword(std::string_view rest) {
  const std::size_t colon = rest.find_first_of(":/?[");
  if (colon == kAbsent || rest[colon] != ':') {
    return false;
  }
  const std::string_view after = TrimRight(rest.substr(colon + 1), "'\"`:,;).");
  const std::size_t digits = after.find_first_not_of("0123456789");
  return digits != kAbsent &&
         (digits == 0 || std::string_view(",/?&").find(after[digits]) == kAbsent);
}

// Returns where the secret parameters of a word begin. A cluster's URL hides the values of all,
// because the name of its token may be misspelled.
std::size_t FindSecretValue(std::string_view word, const UrlStart& url) {
  if (url.is_cluster) {
    const std::size_t equals = word.find('=', url.rest);
    return equals == kAbsent ? kAbsent : equals + 1;
  }
  const std::string lower = LowerCase(word);
  const std::size_t from = url.rest == kAbsent ? lower.find_first_of("?&") : url.rest;
  const std::size_t name = std::min(lower.find("token=", from), lower.find("password=", from));
  return name == kAbsent ? kAbsent : lower.find('=', name) + 1;
}

struct SecretRange {
  std::size_t begin = kAbsent;
  std::size_t end = kAbsent;
};

// `line` begins with `word`. The range may end in a later word, because a password may have spaces.
SecretRange FindCredentials(std::string_view word, std::string_view line, const UrlStart& url) {
  if (url.rest >= word.size()) {
    return {};
  }
  const std::size_t colon = word.find(':', url.rest);
  const bool has_password = BeginsWithPassword(word.substr(url.rest));
  // What looks like a port may be the first word of a password.
  const bool may_go_on = url.is_cluster && colon != kAbsent && word.find('@') == kAbsent &&
                         TrimRight(word, kClosingMarks) == word;
  const std::string_view two_words = line.substr(0, line.find_first_of(kWordEnds, word.size() + 1));
  const std::size_t at = (has_password ? line : may_go_on ? two_words : word).rfind('@');
  if (at == kAbsent || at < url.rest) {  // The host may be missing.
    return has_password && url.is_cluster
               ? SecretRange{colon + 1, TrimRight(word, kClosingMarks).size()}
               : SecretRange{};
  }
  if (url.is_cluster) {  // Without a colon, the user's name may be a token.
    return {colon < at ? colon + 1 : url.rest, at};
  }
  return colon < std::min(at, word.find('/', url.rest)) ? SecretRange{colon + 1, at}
                                                        : SecretRange{};
}

// Appends the first word of `line` without its secrets. Returns how many bytes it has consumed.
std::size_t AppendWord(std::string_view line, std::string& shown) {
  std::string_view word = line.substr(0, line.find_first_of(kWordEnds));
  const UrlStart url = FindUrlStart(word);
  const SecretRange credentials = FindCredentials(word, line, url);
  std::size_t value = FindSecretValue(word, url);
  std::size_t done = 0;
  if (credentials.begin < value) {
    shown.append(word.substr(0, credentials.begin)).append(kHidden);
    done = credentials.end;
    word = line.substr(0, line.find_first_of(kWordEnds, done));
    // If a parameter begins before the "@", that "@" may be part of a token.
    value = value <= done ? done : FindSecretValue(word, {done, url.is_cluster});
  }
  if (const std::size_t end = TrimRight(word, kClosingMarks).size(); value < end) {
    shown.append(word.substr(done, value - done)).append(value > done ? kHidden : "");
    done = end;
  }
  shown.append(word.substr(done));
  return word.size();
}

}  // namespace

std::string HideUrlSecrets(std::string_view text) {
  std::string shown;
  while (!text.empty()) {
    const std::size_t line_end = std::min(text.find('\n'), text.size() - 1) + 1;
    for (std::string_view line = text.substr(0, line_end); !line.empty();) {
      const std::size_t spaces = std::min(line.find_first_not_of(kWordEnds), line.size());
      shown.append(line.substr(0, spaces));
      line.remove_prefix(spaces > 0 ? spaces : AppendWord(line, shown));
    }
    text.remove_prefix(line_end);
  }
  return shown;
}

}  // namespace firn::text
