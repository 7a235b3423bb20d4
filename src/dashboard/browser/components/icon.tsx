/** Lucide icons. They are decorative, and always accompanied by text. */
import {
  ArrowDown,
  ArrowUp,
  BookOpen,
  Boxes,
  Check,
  ChevronRight,
  CircleAlert,
  CircleCheck,
  Copy,
  Crown,
  Database,
  Download,
  Ellipsis,
  ExternalLink,
  FastForward,
  FileText,
  Globe,
  GraduationCap,
  HeartPulse,
  History,
  Info,
  KeyRound,
  Layers,
  LayoutGrid,
  LogOut,
  Menu,
  Moon,
  Package,
  Pause,
  Pencil,
  Play,
  Plus,
  Power,
  Radio,
  Rocket,
  RotateCw,
  CopyPlus,
  ScrollText,
  Search,
  Server,
  Share2,
  SquareTerminal,
  Sun,
  Trash2,
  TriangleAlert,
  Undo2,
  Unplug,
  User,
  Vote,
  Waypoints,
  X,
  Ban,
  Eye,
} from "lucide";
import { logoLetter } from "../../model/logo.ts";
import { h } from "preact";

const icons = {
  overview: HeartPulse,
  workloads: Layers,
  pods: Boxes,
  nodes: Server,
  events: Radio,
  network: Waypoints,
  services: Share2,
  ingresses: Globe,
  configMaps: FileText,
  secrets: KeyRound,
  storage: Database,
  members: Vote,
  users: User,
  kinds: LayoutGrid,
  docs: BookOpen,
  lessons: GraduationCap,
  power: Power,
  unplug: Unplug,
  forward: FastForward,
  leader: Crown,
  search: Search,
  history: History,
  menu: Menu,
  light: Sun,
  dark: Moon,
  signOut: LogOut,
  deploy: Rocket,
  create: Plus,
  logs: ScrollText,
  terminal: SquareTerminal,
  yaml: Pencil,
  image: Package,
  restart: RotateCw,
  scale: CopyPlus,
  pause: Pause,
  resume: Play,
  rollback: Undo2,
  delete: Trash2,
  cordon: Ban,
  critical: CircleAlert,
  warning: TriangleAlert,
  fine: CircleCheck,
  check: Check,
  close: X,
  copy: Copy,
  show: Eye,
  note: Info,
  download: Download,
  external: ExternalLink,
  more: Ellipsis,
  next: ChevronRight,
  up: ArrowUp,
  down: ArrowDown,
};

export type IconName = keyof typeof icons;

export const statusToneIcons = { good: "fine", busy: "warning", bad: "critical", idle: "note" } as const;

export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      {icons[name].map(([tag, attributes]) => h(tag, attributes))}
    </svg>
  );
}

export function Logo() {
  return (
    <svg class="logo" viewBox="0 0 24 24" aria-hidden="true">
      <rect width="24" height="24" rx="7" />
      <path d={logoLetter} />
    </svg>
  );
}
