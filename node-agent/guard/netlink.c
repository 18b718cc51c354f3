#include "netlink.h"

#include "daemon.h"

#include <errno.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

static int request_fd;
static uint32_t request_port;
static uint32_t sequence;
static _Alignas(8) char buffer[32768];

int netlink_listen(unsigned multicast_groups)
{
  struct sockaddr_nl self = {.nl_family = AF_NETLINK, .nl_groups = multicast_groups};
  int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
  if (fd < 0 || bind(fd, (struct sockaddr *)&self, sizeof self) < 0)
    die(1, "cannot open a netlink socket: %s", strerror(errno));
  return fd;
}

void netlink_open(void)
{
  request_fd = netlink_listen(0);
  /* The kernel answers before send() returns; the timeout is only a safeguard for the event loop. */
  struct timeval timeout = {.tv_usec = 100000};
  setsockopt(request_fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  /* Strict checking makes the kernel filter dumps by the request's fields: a table may have a million routes. */
  setsockopt(request_fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, &(int){1}, sizeof(int));
  struct sockaddr_nl self;
  socklen_t length = sizeof self;
  if (getsockname(request_fd, (struct sockaddr *)&self, &length) == 0)
    request_port = self.nl_pid;
}

uint32_t netlink_port(void) { return request_port; }

int netlink_exchange(int fd, struct nlmsghdr *request, void (*visit)(struct nlmsghdr *, void *), void *context)
{
  request->nlmsg_seq = ++sequence;
  if (send(fd, request, request->nlmsg_len, 0) < 0)
    return -errno;
  bool interrupted = false;
  for (;;) {
    ssize_t received = recv(fd, buffer, sizeof buffer, MSG_TRUNC);
    if (received < 0)
      return -errno;
    if (received > (ssize_t)sizeof buffer)
      return -EMSGSIZE;
    int left = (int)received;
    for (struct nlmsghdr *m = (struct nlmsghdr *)buffer; NLMSG_OK(m, left); m = NLMSG_NEXT(m, left)) {
      if (m->nlmsg_seq != sequence)
        continue; /* late answer to a request that timed out */
      interrupted |= (m->nlmsg_flags & NLM_F_DUMP_INTR) != 0;
      if (m->nlmsg_type == NLMSG_ERROR)
        return ((struct nlmsgerr *)NLMSG_DATA(m))->error;
      if (m->nlmsg_type == NLMSG_DONE)
        return interrupted ? -EINTR : 0;
      if (visit != NULL)
        visit(m, context);
    }
  }
}

int netlink_request(struct nlmsghdr *request, void (*visit)(struct nlmsghdr *, void *), void *context)
{
  return netlink_exchange(request_fd, request, visit, context);
}

int interface_index(const char *ifname)
{
  struct ifreq request = {0};
  strncpy(request.ifr_name, ifname, IF_NAMESIZE - 1);
  return ioctl(request_fd, SIOCGIFINDEX, &request) < 0 ? 0 : request.ifr_ifindex;
}
