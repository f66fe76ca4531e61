# The first process of each member of a job with --mpi. Rank 0 runs the arguments; the others run an sshd for it.
set -eu
dir=/ddocker/mpi/files/$(id -u)
fail() { echo "ddocker: --mpi $*" >&2; exit 127; }
sshd=$(PATH=$PATH:/usr/sbin:/sbin:/usr/local/sbin command -v sshd) || fail "needs sshd in the image: install openssh-server"
command -v ssh >/dev/null || fail "needs ssh in the image: install openssh-client"
# The agent has added an entry, unless it could not.
id -un >/dev/null 2>&1 || fail "needs a user that the image's /etc/passwd has, and $(id -u) could not be added: leave out --read-only and any mount of that file, or name one of the image's users with --user"
! grep -Eq "^$(id -un):.*/(nologin|false)$" /etc/passwd || fail "needs a user with a shell: $(id -un) has none in the image's /etc/passwd. Name another with --user"
pam=
if grep -qs "^$(id -un):!" /etc/shadow; then # as root in Red Hat's images. Only with PAM does sshd accept a key then
  pam="UsePAM yes"
  ! "$sshd" -t -f /dev/null -o "$pam" 2>&1 | grep -q UsePAM || fail "needs an sshd with PAM, because $(id -un) is locked in the image's /etc/shadow"
fi

mask=$(umask)
umask 077
mkdir -p "$dir"
printf '%s\n' "$DDOCKER_JOB_KEY" >"$dir/key"
unset DDOCKER_JOB_KEY
ssh-keygen -yf "$dir/key" >"$dir/key.pub"
echo "job $(cat "$dir/key.pub")" >"$dir/known_hosts"
: >"$dir/ssh_config"
: >"$dir/hostfile"
for member in $DDOCKER_JOB_MEMBERS; do
  printf 'Host %s\nPort %s\n' "${member%:*}" "${member#*:}" >>"$dir/ssh_config"
  echo "${member%:*} slots=$NPROC_PER_NODE" >>"$dir/hostfile"
  [ "${member%:*}" != "$(uname -n)" ] || port=${member#*:}
done
cat >>"$dir/ssh_config" <<END
Host *
IdentityFile $dir/key
IdentitiesOnly yes
HostKeyAlias job
UserKnownHostsFile $dir/known_hosts
CheckHostIP no
BatchMode yes
ConnectTimeout 10
END
# Starts each process of mpirun, which would otherwise inherit the member's RANK and WORLD_SIZE. PyTorch reads these.
cat >"$dir/process" <<'END'
export RANK="$OMPI_COMM_WORLD_RANK" WORLD_SIZE="$OMPI_COMM_WORLD_SIZE" LOCAL_RANK="$OMPI_COMM_WORLD_LOCAL_RANK"
command -v "$1" >/dev/null && exec "$@"
exec ./"$@"
END
export OMPI_MCA_orte_fork_agent="${OMPI_MCA_orte_fork_agent-/bin/sh $dir/process}"
export PRTE_MCA_odls_base_exec_agent="${PRTE_MCA_odls_base_exec_agent-$OMPI_MCA_orte_fork_agent}"
case $* in
*[Pp][Ee]=* | *-cpus-per-* | *rankfile*) ;; # these bind processes as the user wants
*) # Open MPI would bind a process, with all its threads and data loaders, to one core
  export OMPI_MCA_hwloc_base_binding_policy="${OMPI_MCA_hwloc_base_binding_policy-none}"
  export PRTE_MCA_hwloc_default_binding_policy="${PRTE_MCA_hwloc_default_binding_policy-$OMPI_MCA_hwloc_base_binding_policy}"
  ;;
esac
export OMPI_MCA_orte_default_hostfile="${OMPI_MCA_orte_default_hostfile-$dir/hostfile}"
export OMPI_MCA_plm_rsh_args="${OMPI_MCA_plm_rsh_args--F $dir/ssh_config}"
export PRTE_MCA_prte_default_hostfile="${PRTE_MCA_prte_default_hostfile-$OMPI_MCA_orte_default_hostfile}"
export PRTE_MCA_plm_ssh_args="${PRTE_MCA_plm_ssh_args-$OMPI_MCA_plm_rsh_args}"
export OMPI_ALLOW_RUN_AS_ROOT="${OMPI_ALLOW_RUN_AS_ROOT-1}" OMPI_ALLOW_RUN_AS_ROOT_CONFIRM="${OMPI_ALLOW_RUN_AS_ROOT_CONFIRM-1}"

if [ "$(uname -n)" = "${DDOCKER_JOB_MEMBERS%%:*}" ]; then
  for member in $DDOCKER_JOB_MEMBERS; do
    tries=0
    until [ "${member%:*}" = "$(uname -n)" ] || ssh -n -F "$dir/ssh_config" "${member%:*}" true >"$dir/error" 2>&1; do
      [ $((tries += 1)) -lt 120 ] || fail "cannot log in to ${member%:*}: $(cat "$dir/error")"
      sleep 0.5
    done
  done
  umask "$mask"
  exec "$@"
fi

# sshd gives a session none of the container's variables.
{
  export -p
  echo "umask $mask"
  echo 'cd "$PWD"; eval "$SSH_ORIGINAL_COMMAND"'
} >"$dir/session"
cat >"$dir/sshd_config" <<END
Port $port
HostKey $dir/key
AuthorizedKeysFile $dir/key.pub
AuthenticationMethods publickey
AllowUsers $(id -un)
ForceCommand /bin/sh $dir/session
PidFile none
StrictModes no
LogLevel ERROR
$pam
END
if [ "$(id -u)" = 0 ]; then
  mkdir -p /run/sshd 2>/dev/null && chmod 755 /run/sshd || true
fi
umask "$mask"
exec "$sshd" -D -e -f "$dir/sshd_config"
