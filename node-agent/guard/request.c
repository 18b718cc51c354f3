#include "request.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char malformed[] = "error syntax malformed request";
bool replaying;

const char *reply(const char *format, ...)
{
  static char lines[2][LINE_BYTES + 64];
  static int last;
  char *line = lines[last ^= 1];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(line, sizeof *lines, format, arguments);
  va_end(arguments);
  return line;
}

bool is_token(const char *text, size_t limit)
{
  size_t length = strlen(text);
  return length > 0 && length < limit &&
         strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:@+=") == length;
}

bool is_number(const char *text, int64_t *value)
{
  size_t length = strlen(text);
  if (length == 0 || length > 15 || strspn(text, "0123456789") != length)
    return false;
  *value = strtoll(text, NULL, 10);
  return true;
}
