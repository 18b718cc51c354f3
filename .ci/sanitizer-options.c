/*
 * The options are linked in because the programs often start with an empty environment. Reports go to files because a
 * daemonized guard has no standard error. Leak detection is off: it needs ptrace, which the guard's unit forbids.
 */
const char *__asan_default_options(void) { return "detect_leaks=0:log_path='" REPORT_PATH "'"; }

const char *__ubsan_default_options(void) { return "print_stacktrace=1:log_path='" REPORT_PATH "'"; }
