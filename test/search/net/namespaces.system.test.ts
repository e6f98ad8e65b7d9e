import { describeLossyNetwork } from "../../net/lossy-network.js";

describeLossyNetwork(10);
