services:
  named: { image: tools:debian, user: www-data, group_add: [audio] }
  numbered: { image: tools:debian, user: "1234:4321" }
  locked:
    image: tools:debian
    read_only: true
    tmpfs: [/scratch]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
