# Written by ddocker. /etc/profile has just replaced PATH. In the shells of "ssh NAME.ddocker", this puts
# the image's PATH back, before the system's directories. Other shells are not changed.
if [ -n "${DDOCKER_PATH-}" ]; then
  ddocker_rest=$PATH: ddocker_front= ddocker_back= ddocker_system=
  while [ -n "$ddocker_rest" ]; do
    ddocker_dir=${ddocker_rest%%:*} ddocker_rest=${ddocker_rest#*:}
    case $ddocker_dir in /usr/local/sbin | /usr/local/bin | /usr/sbin | /usr/bin | /sbin | /bin) ddocker_system=1 ;; esac
    case :$DDOCKER_PATH: in
      *:"$ddocker_dir":*) ;;
      *) if [ -n "$ddocker_system" ]; then ddocker_back=$ddocker_back:$ddocker_dir; else ddocker_front=$ddocker_front$ddocker_dir:; fi ;;
    esac
  done
  PATH=$ddocker_front$DDOCKER_PATH$ddocker_back
  unset ddocker_rest ddocker_front ddocker_back ddocker_system ddocker_dir
fi
